fuzz_target(snapshot weir_child)
fuzz_target(parcel weir_child)
fuzz_target(findings weir_child)
fuzz_target(prelude weir_child)
