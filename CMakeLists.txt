cmake_minimum_required(VERSION 4.4)
project(pgweir VERSION 2.0.0 LANGUAGES CXX)

if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU" AND CMAKE_CXX_COMPILER_VERSION VERSION_LESS 16)
  message(FATAL_ERROR "pgweir needs GCC 16, but ${CMAKE_CXX_COMPILER} is ${CMAKE_CXX_COMPILER_VERSION}.")
endif()

set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF) # there are none, and the scan preprocesses each file a second time
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR})
list(APPEND CMAKE_MODULE_PATH ${CMAKE_SOURCE_DIR}/cmake)

include(CompilerCache)
include(Warnings)
include(Sanitizers)
include(Hardening)
include(Profile)
include(Libraries)
include(Precompiled)
include(WeirLibrary)
enable_testing()

# The order is the layering: a folder may only use what stands above it (see test/unit/tree/layering_test.cc).
foreach(folder common/base common/wire common/config common/shmem common/ledger common/process common/command common/auth common/security
        common/pgclient common/etcd common/admin parser analysis lb child/admin child upgrade/link upgrade health pcp monitor watchdog budget cluster parent tools tools/describe tools/password cli)
  add_subdirectory(${folder})
endforeach()
include(ColdCode)
add_subdirectory(packaging)
if(WEIR_TESTS)
  add_subdirectory(test)
else()
  add_subdirectory(test/bench) # ./bench and the target regress take a release build, which has no tests
  add_subdirectory(test/regress)
endif()
