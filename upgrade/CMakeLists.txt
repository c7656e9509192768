weir_library(weir_upgrade USES weir_upgrade_link weir_child weir_ledger weir_security PkgConfig::LIBBSD)
