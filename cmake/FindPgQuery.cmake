# Defines PgQuery::PgQuery. If the system's libpg_query has an older grammar than PostgreSQL 17, the static library of
# Debian 13 is unpacked into the build tree and used instead. -DPgQuery_ROOT=PREFIX selects a library of your own.
option(WEIR_FETCH_PARSER "download libpg_query if the system's is older than 17" ON)

# find_pg_query(OPTIONS...): sets PgQuery_INCLUDE_DIR, PgQuery_LIBRARY and PgQuery_VERSION, which is 0 if there is none.
macro(find_pg_query)
  foreach(result PgQuery_INCLUDE_DIR PgQuery_LIBRARY)
    unset(${result})
    unset(${result} CACHE)
  endforeach()
  find_path(PgQuery_INCLUDE_DIR pg_query.h NO_CACHE ${ARGN})
  find_library(PgQuery_LIBRARY ${pg_query_file} NO_CACHE ${ARGN})
  set(PgQuery_VERSION 0)
  if(PgQuery_INCLUDE_DIR)
    file(STRINGS ${PgQuery_INCLUDE_DIR}/pg_query.h line REGEX "^#define PG_MAJORVERSION ")
    string(REGEX MATCH "[0-9]+" PgQuery_VERSION "${line}")
  endif()
endmacro()

set(pg_query_file pg_query)
find_pg_query()
if(PgQuery_VERSION LESS 17 AND WEIR_FETCH_PARSER AND NOT PgQuery_ROOT)
  set(unpacked ${CMAKE_BINARY_DIR}/libpg_query)
  if(NOT WEIR_ARCHITECTURE)
    execute_process(COMMAND dpkg --print-architecture OUTPUT_VARIABLE WEIR_ARCHITECTURE OUTPUT_STRIP_TRAILING_WHITESPACE)
  endif()
  if(NOT EXISTS ${unpacked})
    execute_process(ERROR_VARIABLE problem COMMAND
      ${CMAKE_CURRENT_LIST_DIR}/packages/unpack.sh trixie "${WEIR_ARCHITECTURE}" ${unpacked} libpg-query-dev)
  endif()
  if(EXISTS ${unpacked})
    set(pg_query_file libpg_query.a)
    find_pg_query(PATHS ${unpacked}/usr PATH_SUFFIXES include lib/${CMAKE_LIBRARY_ARCHITECTURE} NO_DEFAULT_PATH NO_CMAKE_FIND_ROOT_PATH)
    set(PgQuery_LICENSE ${unpacked}/usr/share/doc/libpg-query-dev/copyright)
  elseif(WEIR_PORTABLE)
    message(FATAL_ERROR "Could not download libpg_query 17 from Debian:\n${problem}")
  else()
    message(WARNING "Could not download libpg_query 17 from Debian. This build uses the system's, with the grammar of "
                    "PostgreSQL ${PgQuery_VERSION}, so statements with newer syntax will run on the primary.\n${problem}")
  endif()
endif()

find_path(ProtobufC_INCLUDE_DIR protobuf-c/protobuf-c.h)
include(FindPackageHandleStandardArgs)
find_package_handle_standard_args(PgQuery REQUIRED_VARS PgQuery_LIBRARY PgQuery_INCLUDE_DIR ProtobufC_INCLUDE_DIR)
add_library(PgQuery::PgQuery UNKNOWN IMPORTED)
set_target_properties(PgQuery::PgQuery PROPERTIES IMPORTED_LOCATION ${PgQuery_LIBRARY})
target_include_directories(PgQuery::PgQuery INTERFACE ${PgQuery_INCLUDE_DIR} ${PgQuery_INCLUDE_DIR}/pg_query ${ProtobufC_INCLUDE_DIR})

# Since 18.1 the library has no protobuf-c code, so it is generated from the library's schema.
if(NOT EXISTS ${PgQuery_INCLUDE_DIR}/pg_query/pg_query.pb-c.h)
  enable_language(C)
  find_program(PROTOC_C protoc-c REQUIRED) # Debian's protobuf-c-compiler
  find_library(ProtobufC_LIBRARY protobuf-c REQUIRED)
  set(generated ${CMAKE_BINARY_DIR}/pg_query_messages)
  file(MAKE_DIRECTORY ${generated})
  execute_process(COMMAND ${PROTOC_C} --c_out=${generated} pg_query.proto WORKING_DIRECTORY ${PgQuery_INCLUDE_DIR}/pg_query
                  COMMAND_ERROR_IS_FATAL ANY)
  add_library(pg_query_messages STATIC ${generated}/pg_query.pb-c.c)
  target_include_directories(pg_query_messages SYSTEM PUBLIC ${generated})
  target_link_libraries(pg_query_messages PUBLIC ${ProtobufC_LIBRARY})
  target_link_libraries(PgQuery::PgQuery INTERFACE pg_query_messages)
endif()
