weir_library(weir_analysis RECURSE USES weir_base weir_parser weir_shmem weir_config PkgConfig::RE2)
