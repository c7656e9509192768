# The files of a folder need the same templates, which are then compiled once for many of them. So names that are local to a
# file differ within its folder.
option(WEIR_UNITY "compile several files of a folder as one" ON)
# Large batches shorten a whole build, small ones the rebuild after an edit. CI builds the sanitized tree whole.
set(weir_unity_batch 32)
if(CMAKE_BUILD_TYPE STREQUAL "Debug" AND NOT WEIR_SANITIZE)
  set(weir_unity_batch 12)
endif()

# Test builds link dozens of large programs, which lld does much faster than the default linker. A release tree uses it
# for its tests only, so that they test the program that ./quickstart builds.
find_program(WEIR_LLD ld.lld)
if(WEIR_TESTS AND WEIR_LLD AND CMAKE_BUILD_TYPE STREQUAL "Debug")
  add_link_options(-fuse-ld=lld)
endif()

# weir_library(NAME [RECURSE] [USES weir_a weir_b ...] [LINKS third-party ...] [PRECOMPILE headers that nearly all of its files need])
# One static library a folder, made of all its .cc files (NAME_main.cc-style tools excepted with EXCLUDE), with a header
# set so that every header is compiled alone (target all_verify_interface_header_sets).
function(weir_library name)
  cmake_parse_arguments(ARG "RECURSE" "" "USES;LINKS;EXCLUDE;PRECOMPILE" ${ARGN})
  set(glob GLOB)
  if(ARG_RECURSE) # subfolders belong to the same library
    set(glob GLOB_RECURSE)
  endif()
  file(${glob} sources CONFIGURE_DEPENDS *.cc)
  file(${glob} headers CONFIGURE_DEPENDS *.h)
  file(GLOB other_libraries RELATIVE ${CMAKE_SOURCE_DIR} */CMakeLists.txt) # such a subfolder has its own
  foreach(other IN LISTS other_libraries)
    cmake_path(GET other PARENT_PATH folder)
    list(FILTER sources EXCLUDE REGEX "/${folder}/[^/]*$")
    list(FILTER headers EXCLUDE REGEX "/${folder}/[^/]*$")
  endforeach()
  foreach(excluded IN LISTS ARG_EXCLUDE)
    list(REMOVE_ITEM sources ${CMAKE_CURRENT_SOURCE_DIR}/${excluded})
  endforeach()
  if(sources)
    add_library(${name} STATIC ${sources})
    set(scope PUBLIC)
    set_target_properties(${name} PROPERTIES UNITY_BUILD ${WEIR_UNITY} UNITY_BUILD_BATCH_SIZE ${weir_unity_batch})
    target_link_libraries(${name} PRIVATE weir_warnings)
    if(ARG_PRECOMPILE AND WEIR_PRECOMPILE)
      target_precompile_headers(${name} PRIVATE ${weir_common_headers} ${ARG_PRECOMPILE})
    else()
      use_precompiled(${name} weir_headers)
    endif()
  else()
    add_library(${name} INTERFACE)
    set(scope INTERFACE)
  endif()
  target_sources(${name} ${scope} FILE_SET HEADERS BASE_DIRS ${CMAKE_SOURCE_DIR} FILES ${headers})
  target_link_libraries(${name} ${scope} ${ARG_USES} ${ARG_LINKS})
  set_target_properties(${name} PROPERTIES VERIFY_INTERFACE_HEADER_SETS ON)
endfunction()

# embed_text(TARGET CONTENT FUNCTION): defines `std::string_view weir::FUNCTION()`, which returns CONTENT.
function(embed_text target content function)
  file(CONFIGURE OUTPUT ${function}.cc @ONLY CONTENT "#include <string_view>
namespace weir { std::string_view @function@(); std::string_view @function@() { return R\"embedded(@content@)embedded\"; } }
")
  target_sources(${target} PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/${function}.cc)
endfunction()

# embed_file(TARGET FILE FUNCTION): the same for the text of FILE.
function(embed_file target file function)
  file(READ ${file} content)
  embed_text(${target} "${content}" ${function})
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${file})
endfunction()
