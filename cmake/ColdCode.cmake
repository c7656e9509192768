# Code that no query passes through is optimized less in release builds, which shortens the build.
if(NOT CMAKE_BUILD_TYPE STREQUAL "Debug")
  # g++ 13 and later set this flag at -O2 only, and reject the precompiled headers if it differs.
  include(CheckCXXCompilerFlag)
  check_cxx_compiler_flag(-munroll-only-small-loops WEIR_HAS_SMALL_LOOPS)
  foreach(target weir_admin weir_command weir_health weir_monitor weir_parent weir_pcp weir_pcp_client weir_security weir_tools weir_watchdog)
    target_compile_options(${target} PRIVATE -Og $<$<BOOL:${WEIR_HAS_SMALL_LOOPS}>:-munroll-only-small-loops>)
  endforeach()
  # The linker keeps the first copy of a template instance, so the fully optimized objects go first.
  foreach(target weir_child weir_lb weir_parser weir_base weir_wire weir_auth weir_ledger weir_shmem)
    target_sources(pgweir PRIVATE $<TARGET_OBJECTS:${target}>)
  endforeach()
endif()
