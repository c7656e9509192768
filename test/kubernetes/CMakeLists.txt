# The image and the Helm chart in a Kubernetes cluster of one node, in front of Patroni.
set(folder ${PROJECT_SOURCE_DIR}/build/kubernetes)
add_test(NAME kubernetes.root COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/build_root.sh ${folder})
add_test(NAME kubernetes.image COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/build_image.sh ${folder})
add_test(NAME kubernetes.events COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/run.sh ${folder})
set_tests_properties(kubernetes.root PROPERTIES FIXTURES_SETUP kubernetes.root)
set_tests_properties(kubernetes.image PROPERTIES FIXTURES_SETUP kubernetes.image FIXTURES_REQUIRED kubernetes.root)
set_tests_properties(kubernetes.events PROPERTIES FIXTURES_REQUIRED kubernetes.image)
set_tests_properties(kubernetes.root kubernetes.image kubernetes.events PROPERTIES
  RUN_SERIAL ON TIMEOUT 3600 LABELS kubernetes SKIP_RETURN_CODE 77)
