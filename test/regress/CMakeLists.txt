# PostgreSQL's own suites directly and through pgweir: minutes, so no part of ctest. cmake --build build/release --target regress
find_program(PYTHON3 python3)
if(PYTHON3 AND NOT WEIR_FUZZ)
  set(WEIR_REGRESS_ARGUMENTS "" CACHE STRING "further arguments of test/regress/regress.py, a list")
  add_custom_target(regress
    COMMAND ${PYTHON3} -B ${CMAKE_CURRENT_SOURCE_DIR}/regress.py --pgweir $<TARGET_FILE:pgweir> --work ${CMAKE_BINARY_DIR}/regress
            ${WEIR_REGRESS_ARGUMENTS}
    DEPENDS pgweir USES_TERMINAL VERBATIM)
endif()

if(WEIR_TESTS AND NOT WEIR_FUZZ)
  add_test(NAME ${WEIR_TEST_PREFIX}regress.scripts
    COMMAND ${PYTHON3} -B -m unittest discover -s ${CMAKE_CURRENT_SOURCE_DIR} -p "*_test.py")
  set_tests_properties(${WEIR_TEST_PREFIX}regress.scripts PROPERTIES LABELS unit TIMEOUT 60)
endif()
