weir_library(weir_child RECURSE USES weir_base weir_wire weir_config weir_shmem weir_ledger weir_process weir_auth weir_security weir_console weir_parser weir_lb
             PRECOMPILE session/client_session.h)
