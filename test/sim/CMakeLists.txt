# The watchdog and synchronous mode against models. A seed is far slower without optimization, so a debug tree runs only
# a few.
file(GLOB sources CONFIGURE_DEPENDS *.cc)
add_executable(unit_sim ${sources})
target_link_libraries(unit_sim PRIVATE weir_cluster weir_watchdog weir_warnings GTest::gtest_main)
if(CMAKE_BUILD_TYPE STREQUAL "Debug")
  use_precompiled(unit_sim weir_test_headers)
else()
  target_compile_options(unit_sim PRIVATE -O2)
  set_target_properties(unit_sim PROPERTIES UNITY_BUILD ${WEIR_UNITY})
  set_source_files_properties(participant_test.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
endif()
gtest_discover_tests(unit_sim TEST_PREFIX "${WEIR_TEST_PREFIX}unit." PROPERTIES LABELS unit TIMEOUT 900 COST 500 DISCOVERY_TIMEOUT 60)
