# Tests against real servers. They drive the binary that PGWEIR_TEST_BINARY names, or the pgweir of this build tree.
add_test(NAME integration.cluster.start COMMAND test_cluster start)
add_test(NAME integration.cluster.stop COMMAND test_cluster stop)
set_tests_properties(integration.cluster.start PROPERTIES FIXTURES_SETUP integration.cluster TIMEOUT 120)
set_tests_properties(integration.cluster.stop PROPERTIES FIXTURES_CLEANUP integration.cluster TIMEOUT 120)

add_link_options(-fno-sanitize=all)
file(GLOB tests CONFIGURE_DEPENDS *_test.cc)
test_program(integration PRECOMPILED weir_harness_headers SOURCES ${tests} LINKS weir_test_support)
add_dependencies(integration_catalog unit_lb)

set(test_list ${CMAKE_CURRENT_BINARY_DIR}/tests.cmake)
add_custom_command(OUTPUT ${test_list} DEPENDS integration register_tests.py VERBATIM
  COMMAND ${PYTHON3} ${CMAKE_CURRENT_SOURCE_DIR}/register_tests.py $<TARGET_FILE:integration> ${test_list}
          --sanitizer-prefix=${WEIR_TEST_PREFIX})
add_custom_target(integration_test_list ALL DEPENDS ${test_list})
file(CONFIGURE OUTPUT include_tests.cmake CONTENT "include(\"${test_list}\" OPTIONAL)")
set_property(DIRECTORY APPEND PROPERTY TEST_INCLUDE_FILES ${CMAKE_CURRENT_BINARY_DIR}/include_tests.cmake)

add_test(NAME integration.postgresql_18 COMMAND ${PROJECT_SOURCE_DIR}/test/scripts/postgresql_18_test.sh $<TARGET_FILE:integration>)
set_tests_properties(integration.postgresql_18 PROPERTIES LABELS integration TIMEOUT 900 SKIP_RETURN_CODE 77)

# Clients that vanish at random points, for ten minutes: cmake --build build/dev --target soak
add_custom_target(soak
  COMMAND test_cluster start
  COMMAND ${CMAKE_COMMAND} -E env WEIR_SOAK_SECONDS=300 $<TARGET_FILE:integration_crossing> --gtest_filter=*SoakTest*
  DEPENDS integration_crossing test_cluster pgweir USES_TERMINAL VERBATIM)

# Servers and processes hurt at random for ten minutes, while clients work
add_custom_target(drill
  COMMAND ${CMAKE_COMMAND} -E env WEIR_DRILL_SECONDS=300 $<TARGET_FILE:integration_drill>
  DEPENDS integration_drill pgweir USES_TERMINAL VERBATIM)

# One primary lost after the other for ten minutes
add_custom_target(failovers
  COMMAND test_cluster start
  COMMAND ${CMAKE_COMMAND} -E env WEIR_DRILL_SECONDS=300 $<TARGET_FILE:integration_failover_soak>
  DEPENDS integration_failover_soak test_cluster pgweir USES_TERMINAL VERBATIM)
