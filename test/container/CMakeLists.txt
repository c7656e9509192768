# The container image and the Helm chart. These are long tests.
set(image_folder ${PROJECT_SOURCE_DIR}/build/image)
add_test(NAME container.build COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/build_image.sh ${image_folder})
# Debian's Python has the modules of cmake/packages.
add_test(NAME container.image COMMAND /usr/bin/python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/image_test.py ${image_folder})
add_test(NAME container.chart COMMAND /usr/bin/python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/chart_test.py $<TARGET_FILE:pgweir>)
set_tests_properties(container.build PROPERTIES FIXTURES_SETUP container.image RUN_SERIAL ON TIMEOUT 3600)
set_tests_properties(container.image PROPERTIES FIXTURES_REQUIRED container.image TIMEOUT 300)
set_tests_properties(container.chart PROPERTIES TIMEOUT 300)
set_tests_properties(container.build container.image container.chart PROPERTIES LABELS container SKIP_RETURN_CODE 77)
