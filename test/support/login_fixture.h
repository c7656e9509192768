// A cluster whose roles and pg_hba.conf a test may change, and a pgweir in front of it.
#pragma once

#include <gtest/gtest.h>

#include "test/support/paths.h"
#include "test/support/pgweir.h"

namespace weir::test {

inline testing::AssertionResult mentions(const std::string& text, const std::string& part) {
  return testing::AssertionResult(text.find(part) != std::string::npos) << "text: " << text;
}

// The server demands SCRAM of the role ann, whose password is "first".
struct LoginFixture : testing::Test {
  static constexpr const char* kAdmitted = "admitted";
  static constexpr const char* kWrongPassword = "password authentication failed";

  LoginFixture() {
    admin.must("CREATE ROLE ann LOGIN REPLICATION PASSWORD 'first'; GRANT SELECT ON plain TO ann");
    server_method("scram-sha-256");
    cluster.wait_replayed();
  }

  // Replication connections are always trusted.
  void server_method(const std::string& method, int nodes = kNodes) const {
    for (int node = 0; node < nodes; ++node) {
      write_file(cluster.socket_folder() + "/n" + std::to_string(node) + "/pg_hba.conf",
                 "host all ann 127.0.0.1/32 " + method +
                     "\nlocal all all trust\nhost all,replication all 127.0.0.1/32 trust\n");
      Connection server(cluster.conninfo(node, "postgres"));
      const std::string before = server.value("SELECT pg_conf_load_time(), pg_reload_conf()");
      expect_soon("the reload",
                  [&] { return server.value("SELECT pg_conf_load_time()") != before; });
    }
  }

  Settings with_auth_query(Settings settings) {
    admin.must(read_file(source_dir() + "/etc/auth_query.sql"));
    cluster.wait_replayed();
    settings.insert({{"auth_user", "pgweir_auth"},
                     {"auth_dbname", "app"},
                     {"auth_query", "'SELECT * FROM pgweir_auth.lookup($1)'"}});
    return settings;
  }

  // Verdicts do not expire unless the test sets login_cache_ttl.
  void start(Settings settings,
             const std::map<std::string, std::string>& files = {{"pool_passwd", "ann:first\n"}}) {
    settings.insert({"pool_mode", "transaction"});
    weir.reset();
    weir = std::make_unique<Pgweir>(cluster, settings, Pgweir::Unstarted{});
    for (const auto& [name, text] : files) weir->add_file(name, text);
    weir->start();
  }

  std::string verifier() {
    return admin.value("SELECT rolpassword FROM pg_authid WHERE rolname = 'ann'");
  }
  std::string as_ann(const std::string& password = "first") const {
    return weir->conninfo("ann") + " password='" + password + "' ";
  }
  // kAdmitted if the client logs in and reaches the primary, otherwise the error of the login.
  static std::string login(const std::string& conninfo) {
    Connection client(conninfo);
    if (!client.ok()) return client.error();
    return client.exec("SELECT txid_current()").ok() ? kAdmitted
                                                     : "logged in, but without a server";
  }

  Cluster cluster;
  Connection admin{cluster.conninfo(0, "postgres")};
  std::unique_ptr<Pgweir> weir;
};

} // namespace weir::test
