# "cmake --install", and the packages that "cpack" builds from the same rules.
set(CMAKE_INSTALL_DEFAULT_DIRECTORY_PERMISSIONS
  OWNER_READ OWNER_WRITE OWNER_EXECUTE GROUP_READ GROUP_EXECUTE WORLD_READ WORLD_EXECUTE)
install(TARGETS pgweir DESTINATION bin)

# Pgpool-II has programs of the same names, so these stay out of PATH.
set(tools lib/pgweir/bin)
install(TARGETS pcp_commands pg_enc pg_md5 DESTINATION ${tools})
file(STRINGS ../pcp/client/tools.def rows REGEX "^TOOL\\(")
file(MAKE_DIRECTORY ${CMAKE_CURRENT_BINARY_DIR}/links)
foreach(row IN LISTS rows)
  string(REGEX REPLACE "^TOOL\\(\"([a-z_]+)\".*" "\\1" name "${row}")
  file(CREATE_LINK pcp_commands ${CMAKE_CURRENT_BINARY_DIR}/links/${name} SYMBOLIC)
endforeach()
install(DIRECTORY ${CMAKE_CURRENT_BINARY_DIR}/links/ DESTINATION ${tools})

# The names under which a unit runs pgweir after "pgweir take-over".
file(MAKE_DIRECTORY ${CMAKE_CURRENT_BINARY_DIR}/aliases)
foreach(name pgpool pgbouncer)
  file(CREATE_LINK ../../../bin/pgweir ${CMAKE_CURRENT_BINARY_DIR}/aliases/${name} SYMBOLIC)
endforeach()
install(DIRECTORY ${CMAKE_CURRENT_BINARY_DIR}/aliases/ DESTINATION lib/pgweir/sbin)

# install_compressed(SOURCE NAME DESTINATION)
function(install_compressed source name destination)
  cmake_path(ABSOLUTE_PATH source BASE_DIRECTORY ${PROJECT_SOURCE_DIR})
  install(CODE "execute_process(COMMAND gzip -9nc \"${source}\"
    OUTPUT_FILE \"${CMAKE_CURRENT_BINARY_DIR}/${name}.gz\" COMMAND_ERROR_IS_FATAL ANY)")
  install(FILES ${CMAKE_CURRENT_BINARY_DIR}/${name}.gz DESTINATION ${destination})
endfunction()
install_compressed(doc/man/pgweir.1 pgweir.1 share/man/man1)
install_compressed(doc/man/pcp.1 pgweir-pcp.1 share/man/man1)
install_compressed(doc/man/pg_enc.1 pgweir-pg_enc.1 share/man/man1)
install_compressed(doc/man/pgweir.conf.5 pgweir.conf.5 share/man/man5)
configure_file(changelog changelog @ONLY)
install_compressed(${CMAKE_CURRENT_BINARY_DIR}/changelog changelog share/doc/pgweir)

install(DIRECTORY ../etc/ DESTINATION share/pgweir USE_SOURCE_PERMISSIONS)
install(DIRECTORY ../doc/ DESTINATION share/doc/pgweir/doc PATTERN man EXCLUDE)
install(FILES ../README.md ../NEWS.md ../SECURITY.md ../CONTRIBUTING.md DESTINATION share/doc/pgweir)
# The manual links to these files by their paths in the source tree.
install(FILES ../etc/alerts.yml ../etc/auth_query.sql ../etc/grafana-dashboard.json ../etc/pool_hba.conf.sample
  DESTINATION share/doc/pgweir/etc)
install(FILES container/cloudnative-pg-pooler.yaml DESTINATION share/doc/pgweir/packaging/container)
if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/helm) # .dockerignore omits it from the image's build
  install(DIRECTORY helm DESTINATION share/doc/pgweir/packaging)
endif()
install(FILES ../LICENSE DESTINATION share/doc/pgweir RENAME copyright)
set(licenses share/doc/pgweir/licenses)
if(PgQuery_LICENSE)
  install(FILES ${PgQuery_LICENSE} DESTINATION ${licenses} RENAME libpg-query)
endif()
if(WEIR_PORTABLE)
  set(versions "")
  foreach(library libboost1.81 libbsd libc-ares libcli11 libevent libfmt libidn libmd libprotozero libre2 liburing)
    install(FILES ${CMAKE_SYSROOT}/usr/share/doc/${library}-dev/copyright DESTINATION ${licenses} RENAME ${library})
    file(STRINGS ${CMAKE_SYSROOT}/packages.txt line REGEX "^${library}-dev")
    string(APPEND versions "    ${line}\n")
  endforeach()
  file(STRINGS ${CMAKE_BINARY_DIR}/libpg_query/packages.txt line REGEX "^libpg-query-dev")
  string(APPEND versions "    ${line}")
  configure_file(licenses.md licenses.md @ONLY)
  install(FILES ${CMAKE_CURRENT_BINARY_DIR}/licenses.md DESTINATION ${licenses} RENAME README.md)
  foreach(license Apache-2.0 GPL-3 LGPL-3) # Debian's copyright files only name them
    install(FILES ${CMAKE_SYSROOT}/usr/share/common-licenses/${license} DESTINATION ${licenses})
  endforeach()
else()
  # These are compiled in from their headers. A shared library's own package has its notice.
  foreach(library libboost${Boost_VERSION_MAJOR}.${Boost_VERSION_MINOR} libcli11 libfmt libprotozero)
    install(FILES /usr/share/doc/${library}-dev/copyright DESTINATION ${licenses} RENAME ${library} OPTIONAL)
  endforeach()
endif()
install(FILES pgweir.service pgweir-rejoin@.service pgweir-rejoin@.timer DESTINATION lib/systemd/system)
install(FILES postgresql-rejoin.conf postgresql-rejoin-pgdata.conf DESTINATION share/pgweir)
install(FILES pgweir.sysusers DESTINATION lib/sysusers.d RENAME pgweir.conf)
install(FILES pgweir.tmpfiles DESTINATION lib/tmpfiles.d RENAME pgweir.conf)
# Only the package writes outside the prefix.
install(FILES pgweir.logrotate DESTINATION /etc/logrotate.d RENAME pgweir COMPONENT system EXCLUDE_FROM_ALL)

set(CPACK_STRIP_FILES ON)
set(CPACK_DEB_COMPONENT_INSTALL ON)
set(CPACK_COMPONENTS_ALL Unspecified system)
set(CPACK_COMPONENTS_GROUPING ALL_COMPONENTS_IN_ONE)
set(CPACK_INSTALL_DEFAULT_DIRECTORY_PERMISSIONS ${CMAKE_INSTALL_DEFAULT_DIRECTORY_PERMISSIONS})
set(CPACK_PACKAGE_CONTACT "The pgweir contributors <maintainers@pgweir.example>")
set(CPACK_PACKAGE_DESCRIPTION_SUMMARY "connection pooler and load balancer for PostgreSQL")
set(CPACK_DEBIAN_PACKAGE_DESCRIPTION "pgweir pools connections, sends reads to standbys and writes to the
primary, checks the health of the servers and replaces a failed primary.")
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_PACKAGE_SECTION database)
set(CPACK_DEBIAN_PACKAGE_DEPENDS "systemd | systemd-standalone-sysusers, systemd | systemd-standalone-tmpfiles")
set(CPACK_DEBIAN_PACKAGE_RECOMMENDS "logrotate, postgresql-client")
set(CPACK_DEBIAN_PACKAGE_SUGGESTS "etcd-server, iproute2")
set(CPACK_DEBIAN_PACKAGE_CONTROL_STRICT_PERMISSION ON)
foreach(file conffiles postinst prerm postrm)
  list(APPEND CPACK_DEBIAN_PACKAGE_CONTROL_EXTRA ${CMAKE_CURRENT_SOURCE_DIR}/${file})
endforeach()

if(WEIR_PORTABLE)
  set(CPACK_GENERATOR TXZ DEB RPM)
  set(CPACK_PACKAGE_FILE_NAME pgweir-${PROJECT_VERSION}-linux-${CMAKE_SYSTEM_PROCESSOR})

  set(CPACK_DEBIAN_PACKAGE_ARCHITECTURE ${WEIR_ARCHITECTURE})
  # The libraries and versions that check_binary.py allows.
  string(APPEND CPACK_DEBIAN_PACKAGE_DEPENDS
    ", libc6 (>= 2.34), libgcc-s1, libpam0g (>= 1.4), libpq5, libssl3 | libssl3t64, libsystemd0")

  set(CPACK_RPM_COMPONENT_INSTALL ON)
  set(CPACK_RPM_FILE_NAME RPM-DEFAULT)
  set(CPACK_RPM_PACKAGE_ARCHITECTURE ${CMAKE_SYSTEM_PROCESSOR})
  set(CPACK_RPM_PACKAGE_DESCRIPTION "${CPACK_DEBIAN_PACKAGE_DESCRIPTION}")
  set(CPACK_RPM_PACKAGE_LICENSE "PostgreSQL AND BSD-3-Clause AND BSL-1.0 AND CC0-1.0 AND LGPL-3.0-or-later AND MIT")
  set(CPACK_RPM_PACKAGE_VENDOR "The pgweir contributors")
  set(CPACK_PACKAGE_RELOCATABLE OFF)
  set(CPACK_RPM_PACKAGE_REQUIRES_POST systemd)
  set(CPACK_RPM_PACKAGE_SUGGESTS "logrotate, etcd, iproute")
  set(CPACK_RPM_USER_FILELIST "%config(noreplace) /etc/logrotate.d/pgweir")
  set(CPACK_RPM_EXCLUDE_FROM_AUTO_FILELIST_ADDITION /etc/logrotate.d /usr/lib/systemd /usr/lib/systemd/system
    /usr/lib/sysusers.d /usr/lib/tmpfiles.d /usr/share/man /usr/share/man/man1 /usr/share/man/man5)
  set(CPACK_RPM_POST_INSTALL_SCRIPT_FILE ${CMAKE_CURRENT_SOURCE_DIR}/postinst)
  set(CPACK_RPM_PRE_UNINSTALL_SCRIPT_FILE ${CMAKE_CURRENT_SOURCE_DIR}/prerm)
  set(CPACK_RPM_POST_UNINSTALL_SCRIPT_FILE ${CMAKE_CURRENT_SOURCE_DIR}/postrm)
  set(CPACK_RPM_SPEC_INSTALL_POST /bin/true) # it would strip with this machine's tools
  set(CPACK_RPM_SPEC_MORE_DEFINE "%define _build_id_links none")
else() # a .deb for this machine's release
  set(CPACK_GENERATOR DEB)
  set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS ON)
endif()
include(CPack)
