# The watchdog under virtual time. A seed is far slower without optimization, so a debug tree runs one seed for each
# combination of cluster size and rules. ./check --long runs all seeds against the libraries of the release tree.
find_package(GTest QUIET) # a release build must not require it
if(NOT GTest_FOUND)
  return()
endif()

file(GLOB sources CONFIGURE_DEPENDS *.cc)
if(WEIR_TESTS)
  add_executable(unit_sim ${sources})
  use_precompiled(unit_sim weir_test_headers)
else()
  list(FILTER sources EXCLUDE REGEX "participant_test\\.cc$")
  add_executable(unit_sim EXCLUDE_FROM_ALL ${sources})
  set_target_properties(unit_sim PROPERTIES UNITY_BUILD ${WEIR_UNITY})
endif()
target_link_libraries(unit_sim PRIVATE weir_cluster weir_watchdog weir_warnings GTest::gtest_main)

include(GoogleTest)
gtest_discover_tests(unit_sim TEST_PREFIX "${WEIR_TEST_PREFIX}unit." PROPERTIES LABELS unit TIMEOUT 300 DISCOVERY_TIMEOUT 60)
