# The container image and the Helm chart.
set(image_folder ${PROJECT_SOURCE_DIR}/build/image)
add_test(NAME container.build COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/build_image.sh ${image_folder})
# Debian's Python has the modules of cmake/packages.
add_test(NAME container.image COMMAND /usr/bin/python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/image_test.py ${image_folder})
add_test(NAME container.chart COMMAND /usr/bin/python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/chart_test.py $<TARGET_FILE:pgweir>)
set_tests_properties(container.build PROPERTIES FIXTURES_SETUP container.image RUN_SERIAL ON TIMEOUT 3600)
set_tests_properties(container.image PROPERTIES FIXTURES_REQUIRED container.image TIMEOUT 300)
set_tests_properties(container.chart PROPERTIES TIMEOUT 300)
set_tests_properties(container.build container.image container.chart PROPERTIES LABELS container SKIP_RETURN_CODE 77)

# The Debian package on machines that boot systemd.
set(machine_root ${PROJECT_SOURCE_DIR}/build/machine-root)
set(install_tests ${PROJECT_SOURCE_DIR}/test/install)
add_test(NAME container.machine_root COMMAND ${install_tests}/build_root.sh ${machine_root} ${PROJECT_SOURCE_DIR}/build/release)
set_tests_properties(container.machine_root PROPERTIES
  FIXTURES_SETUP container.machines RUN_SERIAL ON TIMEOUT 1800 LABELS container SKIP_RETURN_CODE 77)
foreach(name ten_changes_of_primary the_drop_in the_timer routine_work)
  add_test(NAME container.${name}
    COMMAND /usr/bin/python3 -B ${install_tests}/cluster_test.py ${machine_root} InstalledTest.test_${name})
  set_tests_properties(container.${name} PROPERTIES
    FIXTURES_REQUIRED container.machines PROCESSORS 3 TIMEOUT 900 LABELS container SKIP_RETURN_CODE 77)
endforeach()
add_test(NAME container.secure_pair COMMAND /usr/bin/python3 -B ${install_tests}/pair_test.py ${machine_root})
set_tests_properties(container.secure_pair PROPERTIES
  FIXTURES_REQUIRED container.machines PROCESSORS 3 TIMEOUT 900 LABELS container SKIP_RETURN_CODE 77)

# The release packages.
add_test(NAME container.packages COMMAND ${PROJECT_SOURCE_DIR}/package)
set_tests_properties(container.packages PROPERTIES FIXTURES_SETUP container.packages RUN_SERIAL ON TIMEOUT 3600 LABELS container)
foreach(case debian12 debian13 rpm glibc2.34 arm64)
  add_test(NAME container.package.${case} COMMAND ${install_tests}/packages_test.sh ${case})
  set_tests_properties(container.package.${case} PROPERTIES
    FIXTURES_REQUIRED container.packages PROCESSORS 3 TIMEOUT 900 LABELS container SKIP_RETURN_CODE 77)
endforeach()
