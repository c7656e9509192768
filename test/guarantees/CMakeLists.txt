# The guarantees of doc/evidence.md whose tests take long or need a quiet machine. Some need root, for network namespaces.
real_server_tests()

# Random failures of servers and processes under load, for ten minutes: cmake --build build/dev --target drill
add_custom_target(drill
  COMMAND ${CMAKE_COMMAND} -E env WEIR_DRILL_SECONDS=300 $<TARGET_FILE:guarantees_drill>
  DEPENDS guarantees_drill pgweir USES_TERMINAL VERBATIM)
