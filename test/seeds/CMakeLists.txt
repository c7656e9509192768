# The seeded tests with seeds that no run has used. WEIR_SEED repeats a run.
set(seeded unit_sim unit_ledger unit_lb unit_parser unit_child unit_wire compare integration_history integration_interleaving
  integration_read_pipelining_stress integration_session_random integration_streams integration_tenants_random)
add_custom_target(seeds_programs ALL DEPENDS ${seeded})
foreach(program IN LISTS seeded)
  add_test(NAME seeds.${program} COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/with_new_seed.sh $<TARGET_FILE:${program}>)
  set_tests_properties(seeds.${program} PROPERTIES PROCESSORS 3 TIMEOUT 1800 FIXTURES_REQUIRED integration.cluster)
endforeach()
