weir_library(weir_cli USES weir_tools EXCLUDE main.cc)
add_executable(pgweir main.cc)
target_link_libraries(pgweir PRIVATE weir_cli weir_warnings)
use_precompiled(pgweir weir_headers)
