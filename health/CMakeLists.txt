weir_library(weir_health USES weir_base weir_config weir_shmem weir_ledger weir_process weir_command weir_auth weir_security weir_pgclient PkgConfig::LIBPQ)
