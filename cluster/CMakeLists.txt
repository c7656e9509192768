weir_library(weir_cluster RECURSE USES weir_base weir_config weir_shmem weir_ledger weir_command weir_pgclient weir_admin weir_etcd PkgConfig::LIBPQ)
