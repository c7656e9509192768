weir_library(weir_pgclient USES weir_base weir_config weir_shmem weir_auth weir_security LINKS PkgConfig::LIBPQ)
