weir_library(weir_config RECURSE USES weir_base LINKS PkgConfig::RE2 EXCLUDE reference/describe_main.cc)

# Writes the samples and the reference that are made from the parameter table: weir_describe TREE.
add_executable(weir_describe reference/describe_main.cc)
target_link_libraries(weir_describe PRIVATE weir_config weir_warnings)
