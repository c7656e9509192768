weir_library(weir_upgrade_link USES weir_base)
