# What all test folders share. tiers.tsv lists the folders, and says when each runs.
find_package(GTest REQUIRED)
find_package(rapidcheck QUIET)
if(NOT TARGET rapidcheck AND NOT WEIR_FUZZ)
  find_path(RAPIDCHECK_INCLUDE rapidcheck.h REQUIRED)
  find_library(RAPIDCHECK_LIBRARY rapidcheck REQUIRED)
  add_library(rapidcheck UNKNOWN IMPORTED)
  set_target_properties(rapidcheck PROPERTIES IMPORTED_LOCATION ${RAPIDCHECK_LIBRARY}
    INTERFACE_INCLUDE_DIRECTORIES ${RAPIDCHECK_INCLUDE})
endif()
if(TARGET rapidcheck) # its templates use std::aligned_storage, which C++23 deprecates
  target_compile_options(rapidcheck INTERFACE $<$<CXX_COMPILER_ID:Clang>:-Wno-deprecated-declarations>)
endif()
include(GoogleTest)
include(TestPrograms)
find_program(PYTHON3 python3 REQUIRED)

if(WEIR_LLD)
  add_link_options(-fuse-ld=lld)
endif()
# The tests of a release tree link its optimized libraries. Optimizing the tests too would take far longer than they run.
if(NOT CMAKE_BUILD_TYPE STREQUAL "Debug")
  add_compile_options(-O0 -g0 -U_FORTIFY_SOURCE)
  set(weir_tests_on_request EXCLUDE_FROM_ALL)
endif()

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
precompiled_headers(weir_test_headers fmt::fmt Boost::headers GTest::gtest HEADERS ${weir_test_header_list})

if(WEIR_FUZZ)
  add_subdirectory(fuzz)
  return()
endif()

set(folders support)
file(STRINGS tiers.tsv tiers REGEX "^[a-z]")
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS tiers.tsv)
foreach(tier IN LISTS tiers)
  string(REGEX REPLACE "^[^\t]+\t[^\t]+\t([^\t]+).*" "\\1" names "${tier}")
  separate_arguments(names)
  list(APPEND folders ${names})
endforeach()
list(REMOVE_DUPLICATES folders)
foreach(folder IN LISTS folders)
  add_subdirectory(${folder} ${weir_tests_on_request})
endforeach()

file(GLOB lists RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} CONFIGURE_DEPENDS */CMakeLists.txt)
list(TRANSFORM lists REPLACE "/CMakeLists.txt" "")
list(REMOVE_ITEM lists ${folders})
if(lists)
  message(FATAL_ERROR "The tests in these folders would never run. Add them to test/tiers.tsv: ${lists}")
endif()
