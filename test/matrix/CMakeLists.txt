# Every kind of client at once, through one event after another. All but matrix.short are long tests.
function(matrix_test name)
  add_test(NAME matrix.${name} COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/matrix.py ${ARGN})
  set_tests_properties(matrix.${name} PROPERTIES PROCESSORS 3 COST 3000 TIMEOUT 1200 LABELS matrix SKIP_RETURN_CODE 77)
endfunction()

matrix_test(short --short)
foreach(file init pair pgpool pgbouncer)
  matrix_test(file.${file} --file ${file})
endforeach()
foreach(driver psycopg jdbc node)
  matrix_test(driver.${driver} --driver ${driver})
endforeach()
foreach(control direct primary)
  matrix_test(control.${control} --control ${control})
endforeach()
# Its faults do not heal, so waiting longer for them only costs time.
matrix_test(release.b4f89c3a --known-faults b4f89c3a --patience 20 --binary ${PROJECT_SOURCE_DIR}/build/released/b4f89c3a/pgweir)
