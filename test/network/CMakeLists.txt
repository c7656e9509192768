# Machines in network namespaces, real etcd members and real addresses: NAME_test.cc becomes network_NAME. Tests that need rights which
# they do not have are skipped, and say which. They judge how fast others take over, which a machine that does other work cannot tell: so most
# are no part of ./check, and run one at a time with: cmake --build build/dev --target network
file(GLOB tests CONFIGURE_DEPENDS *_test.cc)
set(programs "")
set(runs "")
foreach(source IN LISTS tests)
  get_filename_component(name ${source} NAME_WE)
  string(REGEX REPLACE "_test$" "" name ${name})
  add_executable(network_${name} ${source})
  target_link_libraries(network_${name} PRIVATE weir_test_support weir_watchdog weir_warnings GTest::gtest_main)
  use_precompiled(network_${name} weir_harness_headers)
  list(APPEND programs network_${name})
  list(APPEND runs COMMAND network_${name})
endforeach()
add_custom_target(network COMMAND test_cluster start ${runs} DEPENDS ${programs} test_cluster pgweir USES_TERMINAL VERBATIM)

# These judge no times, only that there are never two holders.
add_test(NAME network.takeover COMMAND network_takeover --gtest_filter=*ThatFreezes:*ThatIsCutOff)
set_tests_properties(network.takeover PROPERTIES LABELS integration TIMEOUT 600 RUN_SERIAL ON
  FIXTURES_REQUIRED integration.cluster SKIP_REGULAR_EXPRESSION "SKIPPED")

add_test(NAME network.stale_vip COMMAND network_vip --gtest_filter=*IsRemovedAtStart)
set_tests_properties(network.stale_vip PROPERTIES LABELS integration TIMEOUT 300 SKIP_REGULAR_EXPRESSION "SKIPPED")
# The hand-over at a stop has a time limit, which a busy machine can miss.
gtest_discover_tests(network_member_faults TEST_PREFIX network. TEST_FILTER -*HandsOverBeforeItStops
  PROPERTIES LABELS integration TIMEOUT 300 DISCOVERY_TIMEOUT 60)

gtest_discover_tests(network_pair TEST_PREFIX network.
  PROPERTIES LABELS integration TIMEOUT 600 COST 1000 FIXTURES_REQUIRED integration.cluster DISCOVERY_TIMEOUT 60)
