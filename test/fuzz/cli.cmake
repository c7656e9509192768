fuzz_target(rejoin_formats weir_cli)
fuzz_target(bundle weir_cli)
fuzz_target(takeover weir_cli)
