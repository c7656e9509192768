fuzz_target(rejoin_formats weir_cli)
