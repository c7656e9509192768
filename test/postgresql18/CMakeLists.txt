# Some of the integration tests on a newer server than Debian has.
add_custom_target(postgresql18_programs ALL DEPENDS integration)
add_test(NAME postgresql18 COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/run.sh $<TARGET_FILE:integration>)
set_tests_properties(postgresql18 PROPERTIES TIMEOUT 900 SKIP_RETURN_CODE 77)
