# Each fuzz target is also an ordinary test that feeds it its corpus. The preset "fuzz" builds the libFuzzer drivers.
precompiled_headers(weir_fuzz_headers fmt::fmt Boost::headers HEADERS ${weir_common_headers})
add_library(weir_corpus_main OBJECT corpus_main.cc)
target_link_libraries(weir_corpus_main PRIVATE weir_warnings)

# fuzz_target(NAME LIBRARIES...): NAME_fuzz.cc with corpus in corpus/NAME
function(fuzz_target name)
  add_executable(fuzz_${name} ${name}_fuzz.cc)
  target_link_libraries(fuzz_${name} PRIVATE ${ARGN} weir_warnings)
  use_precompiled(fuzz_${name} weir_fuzz_headers)
  if(WEIR_FUZZ)
    target_link_options(fuzz_${name} PRIVATE -fsanitize=fuzzer)
  else()
    target_link_libraries(fuzz_${name} PRIVATE weir_corpus_main)
    add_test(NAME ${WEIR_TEST_PREFIX}fuzz.corpus.${name} COMMAND fuzz_${name} ${CMAKE_CURRENT_SOURCE_DIR}/corpus/${name})
    set_tests_properties(${WEIR_TEST_PREFIX}fuzz.corpus.${name} PROPERTIES LABELS unit TIMEOUT 120)
  endif()
endfunction()

# FOLDER.cmake calls fuzz_target() for the targets of a folder.
file(GLOB fuzz_lists CONFIGURE_DEPENDS *.cmake)
foreach(list IN LISTS fuzz_lists)
  include(${list})
endforeach()
