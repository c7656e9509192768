# Most of the time that a file takes to compile goes into the headers of others, which are the same everywhere. So they are
# compiled once: weir_headers for the program, weir_test_headers for the tests. Each file still includes what it uses; the
# header check (all_verify_interface_header_sets) and WEIR_PRECOMPILE=OFF see to that.
add_compile_options(-pthread) # some libraries ask for it, and precompiled headers fit only where all flags are the same
# g++ otherwise spends nearly a tenth of its time collecting garbage, to save little memory.
add_compile_options($<$<CXX_COMPILER_ID:GNU>:--param=ggc-min-heapsize=2000000>)
option(WEIR_PRECOMPILE "precompile the headers of other libraries" ON)

# precompiled_headers(NAME LIBRARIES... HEADERS headers...)
function(precompiled_headers name)
  cmake_parse_arguments(ARG "" "" "HEADERS" ${ARGN})
  if(WEIR_PRECOMPILE)
    file(CONFIGURE OUTPUT ${CMAKE_BINARY_DIR}/${name}.cc CONTENT "")
    add_library(${name} OBJECT ${CMAKE_BINARY_DIR}/${name}.cc)
    target_link_libraries(${name} PRIVATE weir_warnings ${ARG_UNPARSED_ARGUMENTS})
    target_precompile_headers(${name} PRIVATE ${ARG_HEADERS})
  endif()
endfunction()

# use_precompiled(TARGET NAME)
function(use_precompiled target name)
  if(WEIR_PRECOMPILE)
    target_precompile_headers(${target} REUSE_FROM ${name})
  endif()
endfunction()

set(weir_common_headers
  <algorithm> <array> <atomic> <charconv> <chrono> <cstring> <deque> <functional> <map> <memory> <optional> <set> <span>
  <string> <string_view> <unordered_map> <utility> <vector> <fmt/format.h> <expected> <boost/describe.hpp> <boost/mp11.hpp>
  <boost/unordered/unordered_flat_map.hpp> <fstream> <sstream>)
precompiled_headers(weir_headers fmt::fmt Boost::headers HEADERS ${weir_common_headers})
