weir_library(weir_console USES weir_admin)
