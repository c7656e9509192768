fuzz_target(pem weir_base)
fuzz_target(record_encoding weir_base)
fuzz_target(sighting weir_base)
