# Code that no query or login waits for is optimized less in release builds, which shortens the build.
if(NOT CMAKE_BUILD_TYPE STREQUAL "Debug")
  # g++ 14 rejects precompiled headers from another optimization level.
  precompiled_headers(weir_cold_headers fmt::fmt Boost::headers HEADERS ${weir_common_headers})
  if(WEIR_PRECOMPILE)
    target_compile_options(weir_cold_headers PRIVATE -Og)
  endif()
  foreach(target weir_admin weir_budget weir_cli weir_cluster weir_command weir_console weir_etcd weir_monitor weir_parent weir_pcp weir_pcp_client weir_tools weir_password_tools weir_upgrade weir_upgrade_link weir_watchdog)
    target_compile_options(${target} PRIVATE -Og)
    if(WEIR_PRECOMPILE)
      set_target_properties(${target} PROPERTIES PRECOMPILE_HEADERS_REUSE_FROM weir_cold_headers)
    endif()
  endforeach()
  # The linker keeps the first copy of a template instance, so the fully optimized objects go first.
  foreach(target weir_child weir_lb weir_analysis weir_parser weir_base weir_wire weir_auth weir_ledger weir_shmem weir_security)
    target_sources(pgweir PRIVATE $<TARGET_OBJECTS:${target}>)
  endforeach()
endif()
