# The history checker. All files are compiled as one, so file-local names must be unique in this folder.
add_link_options(-fno-sanitize=all)
file(GLOB sources CONFIGURE_DEPENDS *.cc)
add_executable(integration_history ${sources})
set_target_properties(integration_history PROPERTIES UNITY_BUILD ${WEIR_UNITY} UNITY_BUILD_BATCH_SIZE 0)
target_link_libraries(integration_history PRIVATE weir_test_support weir_warnings GTest::gtest_main)
use_precompiled(integration_history weir_harness_headers)
gtest_discover_tests(integration_history TEST_PREFIX integration. DISCOVERY_TIMEOUT 60
  PROPERTIES LABELS integration TIMEOUT 600 PROCESSORS 2 FIXTURES_REQUIRED integration.cluster)
