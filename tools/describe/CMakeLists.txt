weir_library(weir_column_reference USES weir_base weir_config EXCLUDE describe_main.cc)

# Writes the samples and the reference pages that are made from tables: weir_describe TREE.
add_executable(weir_describe describe_main.cc)
target_link_libraries(weir_describe PRIVATE weir_column_reference weir_config weir_warnings)
