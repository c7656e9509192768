# The harness of the tests against real servers. It drives pgweir from outside and links none of its libraries, so it builds
# without the product and needs no sanitizer.
add_library(weir_unsanitized INTERFACE)
target_compile_options(weir_unsanitized INTERFACE -fno-sanitize=all)

set(libraries weir_unsanitized fmt::fmt Boost::headers GTest::gtest PkgConfig::LIBPQ OpenSSL::SSL OpenSSL::Crypto)
precompiled_headers(weir_harness_headers ${libraries} HEADERS ${weir_test_header_list})

file(GLOB sources CONFIGURE_DEPENDS *.cc)
list(FILTER sources EXCLUDE REGEX "/(paths|cluster_main)\\.cc$")
add_library(weir_test_support STATIC ${sources})
target_link_libraries(weir_test_support PUBLIC ${libraries} weir_test_paths PRIVATE weir_warnings)
use_precompiled(weir_test_support weir_harness_headers)

add_executable(test_cluster cluster_main.cc)
target_link_libraries(test_cluster PRIVATE weir_test_support weir_warnings)
target_link_options(test_cluster PRIVATE -fno-sanitize=all)
use_precompiled(test_cluster weir_harness_headers)

# The template of the servers, and the clusters that tests reuse.
foreach(action start stop)
  add_test(NAME ${WEIR_TEST_PREFIX}cluster.${action} COMMAND test_cluster ${action})
endforeach()
set_tests_properties(${WEIR_TEST_PREFIX}cluster.start PROPERTIES FIXTURES_SETUP integration.cluster TIMEOUT 120)
set_tests_properties(${WEIR_TEST_PREFIX}cluster.stop PROPERTIES FIXTURES_CLEANUP integration.cluster TIMEOUT 120)
