# The short matrix, a failover and a rejoin on each supported version of PostgreSQL.
add_custom_target(versions_programs ALL DEPENDS core_operator integration_rejoin)
foreach(version RANGE 14 19)
  add_test(NAME versions.${version} COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/run.sh ${version}
           $<TARGET_FILE:core_operator> $<TARGET_FILE:integration_rejoin>)
  set_tests_properties(versions.${version} PROPERTIES PROCESSORS 3 TIMEOUT 1800 SKIP_RETURN_CODE 77)
endforeach()
