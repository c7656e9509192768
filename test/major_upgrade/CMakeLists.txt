# Both procedures of doc/reference/major-upgrade.md, under load.
foreach(procedure in_place cutover)
  foreach(proxies single independent pair)
    set(name major_upgrade.${procedure}.${proxies})
    add_test(NAME ${name} COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/run.sh ${procedure} ${proxies})
    set_tests_properties(${name} PROPERTIES PROCESSORS 3 TIMEOUT 1800 SKIP_RETURN_CODE 77)
  endforeach()
endforeach()
