fuzz_target(etcd_answer weir_watchdog)
fuzz_target(records weir_watchdog)
fuzz_target(client_list weir_watchdog)
