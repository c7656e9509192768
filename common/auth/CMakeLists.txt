weir_library(weir_auth USES weir_base weir_wire weir_config LINKS OpenSSL::Crypto PkgConfig::LIBIDN)
