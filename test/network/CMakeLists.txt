# Machines in network namespaces, real etcd members and real addresses: NAME_test.cc becomes network_NAME. Tests that need rights which
# they do not have are skipped, and say which.
set(properties LABELS integration TIMEOUT 900 FIXTURES_REQUIRED integration.cluster)
file(GLOB tests CONFIGURE_DEPENDS *_test.cc)
foreach(source IN LISTS tests)
  get_filename_component(name ${source} NAME_WE)
  string(REGEX REPLACE "_test$" "" name ${name})
  add_executable(network_${name} ${source})
  target_link_libraries(network_${name} PRIVATE weir_test_support weir_watchdog weir_warnings GTest::gtest_main)
  use_precompiled(network_${name} weir_harness_headers)
  # The others judge how fast a member takes over, which a machine that does other work cannot tell.
  set(alone "*")
  if(name MATCHES "^(pair|handover|topologies)$")
    # These expect the holder to keep the VIP without a quorum. A stall of two seconds rightly takes it away.
    set(alone "PairTest.AShortStall*:ExternalEtcdTest.TheVip*")
    gtest_discover_tests(network_${name} TEST_PREFIX network. TEST_FILTER -${alone} DISCOVERY_TIMEOUT 60 PROPERTIES ${properties} COST 1000)
  endif()
  gtest_discover_tests(network_${name} TEST_PREFIX network. TEST_FILTER ${alone} DISCOVERY_TIMEOUT 60 PROPERTIES ${properties} RUN_SERIAL ON)
endforeach()
