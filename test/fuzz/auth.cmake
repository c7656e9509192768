fuzz_target(scram weir_auth)
fuzz_target(verifier weir_auth)
fuzz_target(hba weir_auth)
fuzz_target(userlist weir_auth)
