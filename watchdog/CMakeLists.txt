weir_library(weir_watchdog RECURSE USES weir_upgrade_link weir_base weir_config weir_shmem weir_process weir_command weir_security weir_pgclient weir_etcd LINKS Boost::headers)
