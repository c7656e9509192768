fuzz_target(status_file weir_cluster)
