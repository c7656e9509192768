fuzz_target(status_file weir_parent)
