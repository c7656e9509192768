weir_library(weir_config RECURSE USES weir_base LINKS PkgConfig::RE2)
