# Moves a test file into a namespace of its own, so that several files can be compiled as one
# without name clashes. WEIR_TEST_FILE is a macro with a different value for each file.
# Only files that open an unnamed namespace first are moved; the others may define a friend class.
/^namespace weir[a-z_:]* {$/ {
  N
  s/ {\nnamespace {$/::WEIR_TEST_FILE&/
}
