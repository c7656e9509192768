# test_program(NAME PRECOMPILED target SOURCES files... LINKS libraries...)
#
# Defines the GoogleTest program NAME from all SOURCES. Test files instantiate mostly the same templates, so they are
# compiled in batches, each file in a namespace of its own.
#
# Each FILE_test.cc also gets a program NAME_FILE for quick edit cycles. It is built only on request.
function(test_program name)
  cmake_parse_arguments(ARG "" "PRECOMPILED" "SOURCES;LINKS" ${ARGN})
  set(isolate ${PROJECT_SOURCE_DIR}/cmake/isolate_test.sed)
  set(programs ${name})
  add_executable(${name})
  set_target_properties(${name} PROPERTIES UNITY_BUILD ${WEIR_UNITY} UNITY_BUILD_BATCH_SIZE 32
                                           UNITY_BUILD_UNIQUE_ID WEIR_TEST_FILE)
  foreach(source IN LISTS ARG_SOURCES)
    get_filename_component(stem ${source} NAME_WE)
    set(copy ${CMAKE_CURRENT_BINARY_DIR}/${name}.isolated/${stem}.cc)
    add_custom_command(OUTPUT ${copy} DEPENDS ${source} ${isolate} VERBATIM
      COMMAND sed -e "1i #line 1 \"${source}\"" -f ${isolate} ${source} > ${copy})
    target_sources(${name} PRIVATE ${copy})
    file(READ ${source} text)
    if(NOT text MATCHES "\nnamespace weir[a-z_:]* {\nnamespace {\n") # isolate_test.sed leaves it as it is
      set_source_files_properties(${copy} PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
    endif()

    string(REGEX REPLACE "_test$" "" stem ${stem})
    add_executable(${name}_${stem} EXCLUDE_FROM_ALL ${source})
    list(APPEND programs ${name}_${stem})
  endforeach()
  foreach(program IN LISTS programs)
    target_link_libraries(${program} PRIVATE ${ARG_LINKS} weir_warnings GTest::gtest_main)
    use_precompiled(${program} ${ARG_PRECOMPILED})
  endforeach()
endfunction()

# real_server_tests(): the program of the current folder's *_test.cc files, named as the folder. Its tests drive the
# binary that PGWEIR_TEST_BINARY names, or else the pgweir of this build tree.
function(real_server_tests)
  cmake_path(GET CMAKE_CURRENT_SOURCE_DIR FILENAME name)
  add_link_options(-fno-sanitize=all)
  file(GLOB tests CONFIGURE_DEPENDS *_test.cc)
  test_program(${name} PRECOMPILED weir_harness_headers SOURCES ${tests} LINKS weir_test_support)

  set(register ${PROJECT_SOURCE_DIR}/test/register_tests.py)
  set(test_list ${CMAKE_CURRENT_BINARY_DIR}/tests.cmake)
  add_custom_command(OUTPUT ${test_list} DEPENDS ${name} ${register} VERBATIM
    COMMAND ${PYTHON3} ${register} $<TARGET_FILE:${name}> ${test_list} --sanitizer-prefix=${WEIR_TEST_PREFIX})
  add_custom_target(${name}_test_list ALL DEPENDS ${test_list})
  file(CONFIGURE OUTPUT include_tests.cmake CONTENT "include(\"${test_list}\" OPTIONAL)")
  set_property(DIRECTORY APPEND PROPERTY TEST_INCLUDE_FILES ${CMAKE_CURRENT_BINARY_DIR}/include_tests.cmake)
endfunction()
