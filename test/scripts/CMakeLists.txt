# The scripts, rule files and manual that the project ships, and the scripts that run its tests.
add_test(NAME scripts.recovery COMMAND sh ${CMAKE_CURRENT_SOURCE_DIR}/recovery_scripts_test.sh)
add_test(NAME scripts.alerts COMMAND promtool test rules ${CMAKE_CURRENT_SOURCE_DIR}/alerts_test.yml)
add_test(NAME scripts.check_binary
  COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/check_binary_test.sh ${PROJECT_SOURCE_DIR}/build/release/pgweir)
add_test(NAME scripts.install_packages COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/install_packages_test.sh)
foreach(name lint manual_links release run_tests)
  add_test(NAME scripts.${name} COMMAND ${PYTHON3} -B ${CMAKE_CURRENT_SOURCE_DIR}/${name}_test.py)
endforeach()
