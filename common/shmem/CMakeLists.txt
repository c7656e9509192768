weir_library(weir_shmem RECURSE USES weir_base)
