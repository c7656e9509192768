fuzz_target(pem weir_base)
