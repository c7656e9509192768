# The whole fault sweep of test/session.
test_program(sweeps PRECOMPILED weir_test_headers SOURCES ${CMAKE_CURRENT_SOURCE_DIR}/sweep_test.cc LINKS weir_stage)
gtest_discover_tests(sweeps TEST_PREFIX "${WEIR_TEST_PREFIX}sweeps." DISCOVERY_TIMEOUT 60 NO_PRETTY_VALUES
  PROPERTIES PROCESSORS 2 TIMEOUT 1800 FIXTURES_REQUIRED integration.cluster)
