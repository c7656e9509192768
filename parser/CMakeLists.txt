weir_library(weir_parser USES weir_base PgQuery::PgQuery)
if(WEIR_SANITIZE MATCHES "address")
  set_source_files_properties(plpgsql.cc PROPERTIES COMPILE_DEFINITIONS WEIR_LEAK_SANITIZER)
endif()
