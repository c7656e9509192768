weir_library(weir_auth USES weir_base weir_wire weir_config
  LINKS OpenSSL::Crypto PkgConfig::LIBIDN PkgConfig::RE2 PkgConfig::LDAP PkgConfig::PAM Threads::Threads)
# Separate objects, so that the command-line tools do not depend on libldap and libpam.
set_source_files_properties(ldap.cc ldap_options.cc hba_parser.cc pam.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
