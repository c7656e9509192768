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

# The matrix must find the faults of these releases. They do not heal, so waiting longer for them only costs time.
foreach(commit b4f89c3a fd0d0737)
  add_test(NAME releases.matrix.${commit} COMMAND ${PROJECT_SOURCE_DIR}/test/matrix/matrix.py
    --known-faults ${commit} --patience 20 --binary ${programs}/${commit}/pgweir)
  set_tests_properties(releases.matrix.${commit} PROPERTIES PROCESSORS 3 COST 3000 TIMEOUT 1200 SKIP_RETURN_CODE 77)
endforeach()
