fuzz_target(environment weir_config)
