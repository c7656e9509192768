weir_library(weir_auth USES weir_base weir_wire weir_config
  LINKS OpenSSL::Crypto PkgConfig::LIBIDN PkgConfig::RE2 ${CMAKE_DL_LIBS} PkgConfig::PAM Threads::Threads)
# Separate objects, so that the command-line tools do not depend on libpam.
set_source_files_properties(pam.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
