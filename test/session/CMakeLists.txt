# Whole sessions in the test's process, under a virtual clock: see stage.h.
file(GLOB tests CONFIGURE_DEPENDS *_test.cc)
file(GLOB sources CONFIGURE_DEPENDS *.cc)
list(REMOVE_ITEM sources ${tests})
add_library(weir_stage OBJECT ${sources})
target_link_libraries(weir_stage PUBLIC weir_parent PkgConfig::LIBPQ GTest::gtest $<LINK_ONLY:weir_test_support> PRIVATE weir_warnings)
set_target_properties(weir_stage PROPERTIES UNITY_BUILD ${WEIR_UNITY} UNITY_BUILD_BATCH_SIZE 0)
target_compile_options(weir_stage PRIVATE -O1) # a sweep takes millions of steps

test_program(session PRECOMPILED weir_test_headers SOURCES ${tests} LINKS weir_stage)
gtest_discover_tests(session TEST_PREFIX "${WEIR_TEST_PREFIX}session." DISCOVERY_TIMEOUT 60 NO_PRETTY_VALUES
  PROPERTIES LABELS session TIMEOUT 900 FIXTURES_REQUIRED integration.cluster)
