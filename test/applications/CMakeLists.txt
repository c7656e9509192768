# Whole applications behind pgweir.
add_test(NAME application.install COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/install.sh)
set_tests_properties(application.install PROPERTIES FIXTURES_SETUP applications RUN_SERIAL ON TIMEOUT 900 LABELS application)
foreach(name davical postgraphile)
  add_test(NAME application.${name} COMMAND python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/${name}_test.py)
  set_tests_properties(application.${name} PROPERTIES
    FIXTURES_REQUIRED applications PROCESSORS 3 TIMEOUT 600 LABELS application SKIP_RETURN_CODE 77)
endforeach()
