# Unit tests mirror the tree: test/unit/FOLDER/NAME_test.cc, one executable a folder. Each fuzz target is also an ordinary
# test that feeds its corpus; libFuzzer drivers are built with the preset "fuzz".
find_package(GTest REQUIRED)
find_package(rapidcheck QUIET)
if(NOT TARGET rapidcheck AND NOT WEIR_FUZZ)
  find_path(RAPIDCHECK_INCLUDE rapidcheck.h REQUIRED)
  find_library(RAPIDCHECK_LIBRARY rapidcheck REQUIRED)
  add_library(rapidcheck UNKNOWN IMPORTED)
  set_target_properties(rapidcheck PROPERTIES IMPORTED_LOCATION ${RAPIDCHECK_LIBRARY}
    INTERFACE_INCLUDE_DIRECTORIES ${RAPIDCHECK_INCLUDE})
endif()
include(GoogleTest)
include(TestPrograms)
option(WEIR_INTEGRATION_TESTS "build the tests that need PostgreSQL servers" ON)

# The name of a test says which sanitizer it runs under.
set(WEIR_TEST_PREFIX "")
if(WEIR_SANITIZE MATCHES "address")
  set(WEIR_TEST_PREFIX "asan.")
elseif(WEIR_SANITIZE MATCHES "thread")
  set(WEIR_TEST_PREFIX "tsan.")
endif()

# The only file that knows where it lies: everything else compiles to the same in each checkout, which compiler caches like.
add_library(weir_test_paths STATIC support/paths.cc)
target_compile_definitions(weir_test_paths PRIVATE WEIR_SOURCE_DIR="${CMAKE_SOURCE_DIR}" WEIR_BINARY_DIR="${CMAKE_BINARY_DIR}"
  WEIR_VERSION="${PROJECT_VERSION}")
target_include_directories(weir_test_paths PUBLIC ${CMAKE_SOURCE_DIR})
target_compile_options(weir_test_paths PRIVATE -fno-sanitize=all) # the integration tests link it too
set(weir_test_header_list ${weir_common_headers} <filesystem> <random> <thread> <gtest/gtest.h>)
precompiled_headers(weir_test_headers fmt::fmt tl::expected Boost::headers GTest::gtest HEADERS ${weir_test_header_list})

# unit_tests(FOLDER LIBRARIES...)
function(unit_tests folder)
  file(GLOB_RECURSE sources CONFIGURE_DEPENDS unit/${folder}/*_test.cc)
  if(NOT sources)
    return()
  endif()
  string(REPLACE "/" "_" target unit_${folder})
  test_program(${target} PRECOMPILED weir_test_headers SOURCES ${sources} LINKS ${ARGN} weir_test_paths rapidcheck)
  # CatalogServer needs a database: integration.CatalogTest.table_of_facts runs it.
  gtest_discover_tests(${target} TEST_PREFIX "${WEIR_TEST_PREFIX}unit." TEST_FILTER -CatalogServer.*
    PROPERTIES LABELS unit TIMEOUT 300 DISCOVERY_TIMEOUT 60)
endfunction()

add_library(weir_corpus_main OBJECT fuzz/corpus_main.cc)
target_link_libraries(weir_corpus_main PRIVATE weir_warnings)

# fuzz_target(NAME LIBRARIES...): fuzz/NAME_fuzz.cc with corpus in fuzz/corpus/NAME
function(fuzz_target name)
  add_executable(fuzz_${name} fuzz/${name}_fuzz.cc)
  target_link_libraries(fuzz_${name} PRIVATE ${ARGN} weir_warnings)
  use_precompiled(fuzz_${name} weir_headers)
  if(WEIR_FUZZ)
    target_link_options(fuzz_${name} PRIVATE -fsanitize=fuzzer)
  else()
    target_link_libraries(fuzz_${name} PRIVATE weir_corpus_main)
    add_test(NAME ${WEIR_TEST_PREFIX}fuzz.corpus.${name} COMMAND fuzz_${name} ${CMAKE_CURRENT_SOURCE_DIR}/fuzz/corpus/${name})
    set_tests_properties(${WEIR_TEST_PREFIX}fuzz.corpus.${name} PROPERTIES LABELS unit TIMEOUT 120)
  endif()
endfunction()

if(NOT WEIR_FUZZ)
  add_subdirectory(support)
  unit_tests(base weir_base $<LINK_ONLY:weir_test_support>)
  unit_tests(wire weir_wire)
  unit_tests(config weir_config)
  unit_tests(shmem weir_shmem)
  unit_tests(ledger weir_ledger)
  if(WEIR_SANITIZE) # the ledger simulation takes minutes at -O0
    set_target_properties(weir_ledger PROPERTIES DISABLE_PRECOMPILE_HEADERS ON)
    target_compile_options(weir_ledger PRIVATE -O1)
    set_source_files_properties(${CMAKE_CURRENT_BINARY_DIR}/unit_ledger.isolated/simulation_test.cc
      PROPERTIES COMPILE_OPTIONS -O1 SKIP_PRECOMPILE_HEADERS ON)
  endif()
  unit_tests(command weir_command)
  unit_tests(auth weir_auth $<LINK_ONLY:weir_test_support>)
  unit_tests(security weir_security)
  unit_tests(admin weir_admin)
  unit_tests(parser weir_parser)
  unit_tests(lb weir_lb)
  unit_tests(child weir_child)
  unit_tests(health weir_health)
  unit_tests(pcp weir_pcp_client weir_ledger)
  unit_tests(budget weir_budget)
  unit_tests(monitor weir_monitor)
  unit_tests(watchdog weir_watchdog $<LINK_ONLY:weir_test_support>)
  unit_tests(parent weir_parent)
  unit_tests(tree weir_base)
  add_subdirectory(sim)
  add_test(NAME ${WEIR_TEST_PREFIX}unit.scripts.recovery COMMAND sh ${CMAKE_CURRENT_SOURCE_DIR}/scripts/recovery_scripts_test.sh)
  set_tests_properties(${WEIR_TEST_PREFIX}unit.scripts.recovery PROPERTIES LABELS unit TIMEOUT 120)
  add_test(NAME ${WEIR_TEST_PREFIX}unit.tree.format COMMAND sh ${PROJECT_SOURCE_DIR}/cmake/format.sh --check)
  set_tests_properties(${WEIR_TEST_PREFIX}unit.tree.format PROPERTIES LABELS unit SKIP_RETURN_CODE 77)
  add_test(NAME unit.scripts.alerts COMMAND promtool test rules ${CMAKE_CURRENT_SOURCE_DIR}/scripts/alerts_test.yml)
  add_test(NAME unit.scripts.run_tests COMMAND python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/scripts/run_tests_test.py)
  add_test(NAME lint COMMAND ${PROJECT_SOURCE_DIR}/cmake/lint.py)
  set_tests_properties(lint PROPERTIES LABELS lint TIMEOUT 2400 COST 1000)
endif()

# Each folder's fuzz targets: fuzz/FOLDER.cmake calls fuzz_target(...).
file(GLOB fuzz_lists CONFIGURE_DEPENDS fuzz/*.cmake)
foreach(list IN LISTS fuzz_lists)
  include(${list})
endforeach()

add_subdirectory(bench)
add_subdirectory(regress)

if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/integration/CMakeLists.txt AND WEIR_INTEGRATION_TESTS AND NOT WEIR_FUZZ)
  add_subdirectory(integration)
  add_subdirectory(network)
  add_subdirectory(compare)
endif()
