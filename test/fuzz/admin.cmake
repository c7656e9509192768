fuzz_target(command weir_console)
fuzz_target(console weir_console)
fuzz_target(census weir_console)
