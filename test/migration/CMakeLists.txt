# The commands of the two migration pages, on machines with systemd and Debian's Pgpool-II and PgBouncer.
set(root ${PROJECT_SOURCE_DIR}/build/migration-root)
add_test(NAME migration.root COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/build_root.sh ${root} ${PROJECT_BINARY_DIR})
set_tests_properties(migration.root PROPERTIES FIXTURES_SETUP migration.root RUN_SERIAL ON TIMEOUT 1800 SKIP_RETURN_CODE 77)
foreach(name one_pgpool three_pgpools pgbouncer)
  add_test(NAME migration.${name}
    COMMAND /usr/bin/python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/takeover_test.py ${root} TakeoverTest.test_${name})
  set_tests_properties(migration.${name} PROPERTIES ENVIRONMENT PYTHONPATH=${PROJECT_SOURCE_DIR}/test/install
    FIXTURES_REQUIRED migration.root PROCESSORS 3 TIMEOUT 900 SKIP_RETURN_CODE 77)
endforeach()
