weir_library(weir_pcp RECURSE USES weir_base weir_config weir_shmem weir_process weir_auth weir_security weir_admin)
add_subdirectory(client)
