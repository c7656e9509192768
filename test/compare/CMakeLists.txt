# Differential tests of the read/write split: generated sessions (compare), and the set of statements (statements).
add_link_options(-fno-sanitize=all)
add_library(weir_compare STATIC functions.cc grammar.cc outside_script.cc outsider.cc proxy.cc say.cc script.cc world.cc)
target_link_libraries(weir_compare PUBLIC weir_test_support PRIVATE weir_warnings)
add_executable(compare compare_main.cc)
target_link_libraries(compare PRIVATE weir_compare weir_warnings)
add_test(NAME integration.compare COMMAND compare --seed 1 --statements 1250)
set_tests_properties(integration.compare PROPERTIES LABELS integration TIMEOUT 300 FIXTURES_REQUIRED integration.cluster)

add_executable(integration_statements statements_test.cc)
target_link_libraries(integration_statements PRIVATE weir_compare weir_warnings GTest::gtest_main)
gtest_discover_tests(integration_statements TEST_PREFIX integration. DISCOVERY_TIMEOUT 60
  PROPERTIES LABELS integration TIMEOUT 600 FIXTURES_REQUIRED integration.cluster)

foreach(target weir_compare compare integration_statements)
  use_precompiled(${target} weir_harness_headers)
endforeach()
