# Upgrades from each commit in releases.txt, which ./check builds.
add_custom_target(releases_programs ALL DEPENDS guarantees_upgrade)
set(programs ${PROJECT_SOURCE_DIR}/build/released)
file(STRINGS releases.txt releases)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS releases.txt)
foreach(commit IN LISTS releases)
  add_test(NAME releases.UpgradeTest.from_${commit} COMMAND guarantees_upgrade)
  set_tests_properties(releases.UpgradeTest.from_${commit} PROPERTIES
    TIMEOUT 900 FIXTURES_REQUIRED integration.cluster SKIP_REGULAR_EXPRESSION "\\[  SKIPPED \\]"
    ENVIRONMENT PGWEIR_PREVIOUS_BINARY=${programs}/${commit}/pgweir)
endforeach()

# The matrix must find the faults of this release. They do not heal, so waiting longer for them only costs time.
add_test(NAME releases.matrix.b4f89c3a COMMAND ${PROJECT_SOURCE_DIR}/test/matrix/matrix.py
  --known-faults b4f89c3a --patience 20 --binary ${programs}/b4f89c3a/pgweir)
set_tests_properties(releases.matrix.b4f89c3a PROPERTIES PROCESSORS 3 COST 3000 TIMEOUT 1200 SKIP_RETURN_CODE 77)
