fuzz_target(budget weir_budget)
