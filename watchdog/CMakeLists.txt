weir_library(weir_watchdog USES weir_base weir_config weir_shmem weir_process weir_command weir_security LINKS Boost::headers)
