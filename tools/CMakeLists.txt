weir_library(weir_tools RECURSE USES weir_parent CLI11::CLI11 PkgConfig::LIBPQ)
embed_file(weir_tools ${PROJECT_SOURCE_DIR}/etc/auth_query.sql auth_query_sql)
