# Moves a test file into a namespace of its own, so that several files can be compiled as one
# without name clashes. WEIR_TEST_FILE is a macro with a different value for each file.
s/^namespace \(weir[a-z_:]*\) {$/namespace \1::WEIR_TEST_FILE {/
