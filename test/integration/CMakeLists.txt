# Tests against real servers: NAME_test.cc becomes integration_NAME. They share one cluster, which two fixtures start and
# stop; a test that breaks a node makes its own.
add_library(weir_test_support STATIC
  ../support/cluster.cc ../support/connection.cc ../support/meddler.cc ../support/network.cc ../support/pgweir.cc ../support/ports.cc ../support/process.cc
  ../support/raw_client.cc ../support/wait.cc)
use_precompiled(weir_test_support weir_test_headers)
target_link_libraries(weir_test_support PUBLIC weir_base weir_test_paths GTest::gtest PkgConfig::LIBPQ PRIVATE weir_warnings)

set(prefix ${WEIR_TEST_PREFIX}integration)
add_executable(test_cluster ../support/cluster_main.cc)
target_link_libraries(test_cluster PRIVATE weir_test_support weir_warnings)
add_test(NAME ${prefix}.cluster.start COMMAND test_cluster start)
add_test(NAME ${prefix}.cluster.stop COMMAND test_cluster stop)
set_tests_properties(${prefix}.cluster.start PROPERTIES FIXTURES_SETUP ${prefix}.cluster TIMEOUT 120)
set_tests_properties(${prefix}.cluster.stop PROPERTIES FIXTURES_CLEANUP ${prefix}.cluster TIMEOUT 120)

file(GLOB tests CONFIGURE_DEPENDS *_test.cc)
foreach(source IN LISTS tests)
  get_filename_component(name ${source} NAME_WE)
  string(REGEX REPLACE "_test$" "" name ${name})
  add_executable(integration_${name} ${source})
  target_link_libraries(integration_${name} PRIVATE weir_test_support weir_warnings GTest::gtest_main)
  use_precompiled(integration_${name} weir_test_headers)
  set(alone "")
  set(limit 300)
  if(name STREQUAL "failover_soak")  # minutes even where nothing else runs
    set(limit 900)
  endif()
  # Their tests would meet each other's notifications, locks and rows, or drop each other's tables.
  if(name MATCHES "^(listening|session_state|lost_pipeline|last_word|lending_edges|plain_reads|hidden_statements|catalog)$")
    set(alone RESOURCE_LOCK ${prefix}.${name})
  endif()
  gtest_discover_tests(integration_${name} TEST_PREFIX ${prefix}. DISCOVERY_TIMEOUT 60
    PROPERTIES LABELS integration TIMEOUT ${limit} FIXTURES_REQUIRED ${prefix}.cluster ${alone})
endforeach()

add_dependencies(integration_catalog unit_lb)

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
