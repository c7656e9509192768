# Every feature against real servers.
real_server_tests()
foreach(program integration integration_catalog)
  add_dependencies(${program} unit_lb)
endforeach()

# Clients that vanish at random points, for ten minutes: cmake --build build/dev --target soak
add_custom_target(soak
  COMMAND test_cluster start
  COMMAND ${CMAKE_COMMAND} -E env WEIR_SOAK_SECONDS=300 $<TARGET_FILE:integration_crossing> --gtest_filter=*SoakTest*
  DEPENDS integration_crossing test_cluster pgweir USES_TERMINAL VERBATIM)
