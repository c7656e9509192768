# Third-party libraries, all from Debian. Headers come in as SYSTEM.
find_package(PkgConfig REQUIRED)
find_package(Threads REQUIRED)

# These have the same file name on all supported systems, and get their security updates there.
find_package(OpenSSL 3 REQUIRED)
pkg_check_modules(LIBPQ REQUIRED IMPORTED_TARGET libpq)
pkg_check_modules(PAM REQUIRED IMPORTED_TARGET pam)
pkg_check_modules(LIBSYSTEMD REQUIRED IMPORTED_TARGET libsystemd)
find_path(LDAP_INCLUDE_DIR ldap.h REQUIRED) # the library is loaded at run time

# The release packages link the others statically. Add a new one to the licenses in packaging/CMakeLists.txt.
function(bundled_library name)
  if(WEIR_PORTABLE)
    set(CMAKE_FIND_LIBRARY_SUFFIXES .a)
  endif()
  pkg_check_modules(${name} REQUIRED IMPORTED_TARGET ${ARGN})
endfunction()
bundled_library(LIBEVENT libevent_core libevent_extra libevent_openssl)
bundled_library(LIBCARES libcares)
bundled_library(LIBURING liburing)
bundled_library(LIBIDN libidn)
bundled_library(RE2 re2)
bundled_library(LIBBSD libbsd)
if(WEIR_PORTABLE)
  # libevent and c-ares call arc4random(), which glibc has only since 2.36.
  bundled_library(LIBMD libmd)
  link_libraries(-Wl,--undefined=arc4random PkgConfig::LIBBSD PkgConfig::LIBMD)
  add_library(fmt::fmt INTERFACE IMPORTED)
  target_compile_definitions(fmt::fmt INTERFACE FMT_HEADER_ONLY=1)
else()
  find_package(fmt REQUIRED)
endif()

find_package(CLI11 REQUIRED)
find_package(Boost 1.81 REQUIRED CONFIG)
find_package(PgQuery REQUIRED)
find_path(PROTOZERO_INCLUDE_DIR protozero/pbf_reader.hpp REQUIRED)
