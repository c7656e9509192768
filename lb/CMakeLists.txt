weir_library(weir_lb USES weir_analysis)
