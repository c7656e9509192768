# Tests against real servers. They share one cluster, which two fixtures start and stop; a test that breaks a node makes its own.
add_test(NAME integration.cluster.start COMMAND test_cluster start)
add_test(NAME integration.cluster.stop COMMAND test_cluster stop)
set_tests_properties(integration.cluster.start PROPERTIES FIXTURES_SETUP integration.cluster TIMEOUT 120)
set_tests_properties(integration.cluster.stop PROPERTIES FIXTURES_CLEANUP integration.cluster TIMEOUT 120)

file(GLOB tests CONFIGURE_DEPENDS *_test.cc)
test_program(integration PRECOMPILED weir_harness_headers SOURCES ${tests} LINKS weir_test_support)
gtest_discover_tests(integration TEST_PREFIX integration. DISCOVERY_TIMEOUT 60
  PROPERTIES LABELS integration TIMEOUT 900 FIXTURES_REQUIRED integration.cluster)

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
