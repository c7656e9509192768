// Configurations in the form that the Kubernetes operators write for PgBouncer.
#include <gtest/gtest.h>

#include "test/support/pgweir.h"
#include "test/support/tls_files.h"

namespace weir::test {
namespace {

class OperatorFilesTest : public testing::Test {
protected:
  void add(const std::string& name, const std::string& text) const {
    weir.add_file(name, text);
    give_to_server_user(weir.folder() + "/" + name);
  }
  // The lines for [pgbouncer] that differ from a pod's: addresses, ports and paths.
  std::string local_settings() const {
    return "listen_addr = 127.0.0.1\nlisten_port = " + std::to_string(weir.port()) +
           "\npidfile = pgweir.pid\nwork_dir = " + weir.folder() +
           "\nnum_init_children = 1\nclient_tls_cert_file = " + tls.folder.path("proxy.crt") +
           "\nclient_tls_key_file = " + tls.folder.path("proxy.key") +
           "\nserver_tls_ca_file = " + tls.folder.path("ca.crt") + "\n";
  }
  std::string server() const {
    return "host=127.0.0.1 port=" + std::to_string(Cluster::shared().port(0));
  }
  // Starts pgweir, and reloads it on the console as `user`, whose password is "secret".
  void start_and_reload(const std::string& file, const std::string& user) {
    weir.launch_with({file});
    ASSERT_TRUE(weir.wait_ready()) << weir.log();
    Connection console(weir.conninfo(user, "pgbouncer") + " password=secret" + tls.verifying());
    ASSERT_TRUE(console.ok()) << console.error();
    console.must("RELOAD");
    console.must("SHOW POOLS");
  }

  TlsFiles tls;
  Pgweir weir{Cluster::shared(), {}, Pgweir::Unstarted{}};
};

TEST_F(OperatorFilesTest, cloudnative_pg) {
  add("hba",
      "\nlocal pgbouncer pgbouncer peer\n\nhost all all 0.0.0.0/0 md5\nhost all all ::/0 md5\n");
  add("users", "\n\"lookup\" \"\"\n\"watcher\" \"secret\"\n");
  add("main.ini",
      "\n[databases]\n* = " + server() + "\n\n[pgbouncer]\n" + local_settings() +
          "pool_mode = session\nauth_type = hba\nauth_hba_file = hba\nauth_file = users\n"
          "auth_user = lookup\nauth_dbname = postgres\n"
          "auth_query = SELECT usename, passwd FROM public.find_user($1)\n"
          "admin_users = pgbouncer, watcher\nlog_stats = 0\n"
          "ignore_startup_parameters = extra_float_digits,options\n"
          "client_tls_sslmode = prefer\nserver_tls_sslmode = verify-ca\nunix_socket_dir = " +
          weir.folder() + "\nclient_tls_ca_file = " + tls.folder.path("ca.crt") +
          "\nserver_tls_cert_file = " + tls.folder.path("proxy.crt") +
          "\nserver_tls_key_file = " + tls.folder.path("proxy.key") + "\n");
  start_and_reload("main.ini", "watcher");
  Connection(weir.socket_conninfo("pgbouncer", "pgbouncer")).must("SHOW LISTS");
}

TEST_F(OperatorFilesTest, crunchy) {
  add("empty.ini", "");
  add("users", "\"_lookup\" \"secret\"\n");
  add("~operator.ini",
      "# Generated.\n\n[pgbouncer]\n%include " + weir.folder() + "/empty.ini\n\n[pgbouncer]\n" +
          local_settings() +
          "auth_file = users\nauth_user = _lookup\nadmin_users = _lookup\n"
          "auth_query = SELECT username, password from pooler.find_user($1)\n"
          "client_tls_sslmode = require\nserver_tls_sslmode = verify-full\n"
          "ignore_startup_parameters = extra_float_digits\nunix_socket_dir =\nconffile = " +
          weir.folder() + "/~operator.ini\nclient_tls_ca_file = " + tls.folder.path("ca.crt") +
          "\n\n[databases]\n* = " + server() + "\n");
  start_and_reload("~operator.ini", "_lookup");
}

TEST_F(OperatorFilesTest, zalando) {
  add("users", "\"pooler\" \"secret\"\n");
  add("main.ini",
      "# vim: set ft=dosini:\n\n[databases]\n* = " + server() + " auth_user=pooler\npostgres = " +
          server() + " auth_user=pooler\n\n[pgbouncer]\n" + local_settings() +
          "pool_mode = transaction\nauth_type = md5\nauth_file = users\nauth_dbname = postgres\n"
          "auth_query = SELECT * FROM pooler.find_user($1)\nadmin_users = pooler\n"
          "stats_users =\nstats_users_prefix = robot_\nlogfile = pooler.log\n"
          "server_tls_sslmode = require\nserver_tls_protocols = secure\n"
          "client_tls_sslmode = require\nlog_connections = 0\nlog_disconnections = 0\n"
          "default_pool_size = 15\nreserve_pool_size = 7\nmax_client_conn = 1000\n"
          "max_db_connections = 30\nidle_transaction_timeout = 600\nserver_login_retry = 5\n"
          "ignore_startup_parameters = extra_float_digits,options\nunix_socket_dir = " +
          weir.folder() + "\n");
  start_and_reload("main.ini", "pooler");
}

} // namespace
} // namespace weir::test
