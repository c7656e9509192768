fuzz_target(hand_over weir_upgrade)
