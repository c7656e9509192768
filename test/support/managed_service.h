// An imitation of a managed PostgreSQL service. Over TCP it accepts only TLS and passwords, and its
// administrator "boss" may create roles but is no superuser. The tests play the provider through
// the Unix socket.
#pragma once

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <map>
#include <string>

#include "test/support/tls_files.h"

namespace weir::test {

class ManagedService {
public:
  ManagedService() {
    for (int node = 0; node < kNodes; ++node) {
      write_file(fmt::format("{}/n{}/pg_hba.conf", cluster.socket_folder(), node),
                 "local all all trust\nhost replication all 127.0.0.1/32 trust\n"
                 "hostssl all all 127.0.0.1/32 scram-sha-256\n");
      Connection server(superuser(node));
      server.must("ALTER SYSTEM SET ssl_cert_file = " + files.quoted("proxy.crt"));
      server.must("ALTER SYSTEM SET ssl_key_file = " + files.quoted("proxy.key"));
      server.must("ALTER SYSTEM SET ssl = on");
      server.must("SELECT pg_reload_conf()");
    }
    as_provider("SET password_encryption = 'scram-sha-256'; ALTER ROLE app PASSWORD 'app secret'; "
                "CREATE ROLE boss LOGIN CREATEROLE PASSWORD 'boss secret'; "
                "GRANT pg_monitor TO boss WITH ADMIN OPTION; GRANT CREATE ON DATABASE app TO boss");
    for (int node = 0; node < kNodes; ++node)
      expect_soon("TLS", [&] { return Connection(boss(node) + " sslmode=require").ok(); });
  }

  std::string superuser(int node) const {
    return cluster.conninfo(node, "postgres") + " host=" + cluster.socket_folder();
  }
  std::string boss(int node = 0) const {
    return cluster.conninfo(node, "boss") + " password='boss secret'";
  }
  // In the database "app". Returns when the standbys have replayed it.
  void as_provider(const std::string& sql) const {
    Connection(superuser(0)).must(sql);
    wait_replayed();
  }
  // Uses another database, because a test may have replaced functions in "app".
  void wait_replayed() const {
    const std::string lsn =
        Connection(superuser(0) + " dbname=postgres").value("SELECT pg_current_wal_lsn()");
    for (int node = 1; node < kNodes; ++node) {
      Connection standby(superuser(node) + " dbname=postgres");
      expect_soon("replay", [&] {
        return standby.value("SELECT pg_last_wal_replay_lsn() >= '" + lsn + "'") == "t";
      });
    }
  }
  // The environment of a process whose system trusts only the CAs in `file` of `files`.
  std::map<std::string, std::string> trusting(const std::string& file = "ca.crt") const {
    return {{"SSL_CERT_FILE", files.folder.path(file)}, {"SSL_CERT_DIR", files.folder.path("")}};
  }

  TlsFiles files;
  Cluster cluster;
};

} // namespace weir::test
