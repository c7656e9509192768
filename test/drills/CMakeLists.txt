# Repeated failures, and sustained load.
real_server_tests()

# One lost primary after the other, for ten minutes: cmake --build build/dev --target failovers
add_custom_target(failovers
  COMMAND test_cluster start
  COMMAND ${CMAKE_COMMAND} -E env WEIR_DRILL_SECONDS=300 $<TARGET_FILE:drills_failover_soak>
  DEPENDS drills_failover_soak test_cluster pgweir USES_TERMINAL VERBATIM)
