weir_library(weir_budget USES weir_base weir_config weir_shmem weir_ledger weir_process weir_security weir_pgclient weir_etcd weir_watchdog LINKS Boost::headers)
