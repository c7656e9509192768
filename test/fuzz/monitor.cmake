fuzz_target(event_file weir_monitor)
