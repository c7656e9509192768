# What ./bench needs beside the program. Built when asked for, by name: no part of the default build.
if(NOT CMAKE_BUILD_TYPE STREQUAL "Debug")
  add_compile_options(-O2) # test/CMakeLists.txt turns it off
endif()
add_executable(bench_forwarder EXCLUDE_FROM_ALL forwarder.cc)
target_link_libraries(bench_forwarder PRIVATE weir_warnings)

# Classification in nanoseconds: apt-get install libbenchmark-dev, then cmake --build --preset release --target bench_classify
find_package(benchmark QUIET)
if(benchmark_FOUND)
  add_executable(bench_classify EXCLUDE_FROM_ALL classify_bench.cc)
  target_link_libraries(bench_classify PRIVATE weir_parser weir_warnings benchmark::benchmark)
  add_executable(bench_allocator EXCLUDE_FROM_ALL allocator_bench.cc)
  target_link_libraries(bench_allocator PRIVATE weir_budget weir_warnings benchmark::benchmark)
endif()

if(WEIR_TESTS AND NOT WEIR_FUZZ)
  find_program(PYTHON3 python3 REQUIRED)
  set_property(TARGET bench_forwarder PROPERTY EXCLUDE_FROM_ALL OFF)
  add_test(NAME ${WEIR_TEST_PREFIX}bench.scripts
    COMMAND ${PYTHON3} -B -m unittest discover -s ${CMAKE_CURRENT_SOURCE_DIR} -p "*_test.py")
  set_tests_properties(${WEIR_TEST_PREFIX}bench.scripts PROPERTIES LABELS unit TIMEOUT 60
    ENVIRONMENT "BENCH_FORWARDER=$<TARGET_FILE:bench_forwarder>")
endif()
