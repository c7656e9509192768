weir_library(weir_parent USES weir_base weir_config weir_shmem weir_ledger weir_process weir_command weir_auth weir_security weir_child weir_health weir_pcp weir_watchdog CLI11::CLI11 PkgConfig::LIBPQ PkgConfig::LIBBSD EXCLUDE main.cc)
add_executable(pgweir main.cc)
target_link_libraries(pgweir PRIVATE weir_parent weir_warnings)
use_precompiled(pgweir weir_headers)
