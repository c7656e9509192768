weir_library(weir_security USES weir_base weir_config weir_shmem weir_auth LINKS PkgConfig::LIBPQ)
