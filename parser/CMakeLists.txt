weir_library(weir_parser RECURSE USES weir_base PgQuery::PgQuery)
# See pg_tree.cc.
target_link_options(weir_parser INTERFACE
  LINKER:--wrap=pg_query__parse_result__get_packed_size,--wrap=pg_query__parse_result__pack
  LINKER:--wrap=pg_query_exit_memory_context)
if(WEIR_SANITIZE MATCHES "address")
  set_source_files_properties(routines/plpgsql.cc PROPERTIES COMPILE_DEFINITIONS WEIR_LEAK_SANITIZER)
endif()
