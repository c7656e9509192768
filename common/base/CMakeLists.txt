weir_library(weir_base RECURSE LINKS PkgConfig::LIBCARES PkgConfig::LIBEVENT PkgConfig::LIBURING OpenSSL::SSL OpenSSL::Crypto fmt::fmt Boost::headers Threads::Threads)
target_include_directories(weir_base SYSTEM PUBLIC ${PROTOZERO_INCLUDE_DIR})
embed_text(weir_base ${PROJECT_VERSION} release_version)
