// server_password_command, with a local script in the place of a token service.
#include <gtest/gtest.h>

#include <algorithm>
#include <filesystem>

#include "test/support/ini_fixture.h"
#include "test/support/login_fixture.h"

namespace weir::test {
namespace {

// Records its key, and traces the token to its standard error.
constexpr const char* kScript = R"sh(cd "$(dirname "$0")"
echo "$PGWEIR_SERVER_HOST $PGWEIR_SERVER_PORT $PGWEIR_SERVER_USER" >> runs
token=$(cat token) || exit 7
echo "$token" >&2
echo "$token"
)sh";

void set_token(const Pgweir& weir, const std::string& token) {
  weir.add_file("token.new", token);
  give_to_server_user(weir.folder() + "/token.new");
  std::filesystem::rename(weir.folder() + "/token.new", weir.folder() + "/token");
}

std::string install_script(const Pgweir& weir, const std::string& token) {
  weir.add_file("token.sh", kScript);
  weir.add_file("runs", "");
  for (const char* name : {"/token.sh", "/runs"}) give_to_server_user(weir.folder() + name);
  set_token(weir, token);
  return "sh " + weir.folder() + "/token.sh";
}

std::string runs_of(const Pgweir& weir) {
  return read_file(weir.folder() + "/runs");
}

std::ptrdiff_t count_runs(const Pgweir& weir) {
  return std::ranges::count(runs_of(weir), '\n');
}

// The server demands "scram secret" of weir_scram, whose clients know the password "own".
struct PasswordCommandTest : testing::Test {
  void start(Settings settings, const std::string& passwords = "weir_scram:own\n") {
    settings.insert({{"pool_mode", "transaction"},
                     {"login_cache_ttl", "0"},
                     {"server_password_users", "'weir_scram'"}});
    weir = std::make_unique<Pgweir>(cluster, settings, Pgweir::Unstarted{});
    weir->add_file("pool_passwd", passwords);
    const std::string command = install_script(*weir, "scram secret");
    if (!settings.contains("server_password_command"))
      weir->set("server_password_command", "'" + command + "'");
    weir->start();
  }
  std::string login(const std::string& password = "own",
                    const std::string& user = "weir_scram") const {
    return LoginFixture::login(weir->conninfo(user) + " password='" + password + "'");
  }
  static constexpr const char* kAdmitted = LoginFixture::kAdmitted;

  Cluster& cluster = Cluster::shared();
  std::unique_ptr<Pgweir> weir;
};

TEST_F(PasswordCommandTest, all_logins_to_a_node_share_one_run) {
  start({{"sr_check_user", "'weir_scram'"},
         {"sr_check_password", "'unused'"},
         {"health_check_user", "'weir_scram'"}});
  Connection client(weir->conninfo("weir_scram") + " password=own");
  ASSERT_TRUE(client.ok()) << client.error();
  EXPECT_TRUE(weir->reaches_standby(client, "SELECT 1"));
  Connection app(weir->conninfo());
  EXPECT_TRUE(weir->reaches_standby(app, "SELECT count(*) FROM plain")) << "the catalog lookup";
  EXPECT_EQ(login(), kAdmitted);
  EXPECT_EQ(count_runs(*weir), kNodes);
  for (int node = 0; node < kNodes; ++node)
    EXPECT_TRUE(mentions(runs_of(*weir),
                         "127.0.0.1 " + std::to_string(cluster.port(node)) + " weir_scram\n"));
  EXPECT_FALSE(weir->logged("authentication failed"));
  EXPECT_FALSE(weir->logged("scram secret"));
}

TEST_F(PasswordCommandTest, the_token_is_shown_nowhere_and_the_command_only_to_administrators) {
  start({{"server_password_command", "'VAULT_TOKEN=hunter1 printf \"scram %s\" secret'"},
         {"log_min_messages", "debug5"},
         {"admin_users", "'postgres'"},
         {"stats_users", "'app'"}});
  EXPECT_EQ(login(), kAdmitted);
  const auto expect_masked = [&](const char* database, const char* show) {
    const std::string ordinary = Connection(weir->conninfo("app", database)).exec(show).text();
    const std::string full = Connection(weir->conninfo("postgres", database)).exec(show).text();
    EXPECT_TRUE(mentions(ordinary, "*****")) << show;
    EXPECT_FALSE(mentions(ordinary, "hunter")) << show;
    EXPECT_TRUE(mentions(full, "hunter1")) << show;
    EXPECT_FALSE(mentions(ordinary + full, "scram secret")) << show;
  };
  for (const char* show :
       {"SHOW POOL_STATUS", "PGPOOL SHOW ALL", "PGPOOL SHOW server_password_command"})
    expect_masked("app", show);
  for (const char* show : {"SHOW POOL_STATUS", "SHOW CONFIG"}) expect_masked("pgweir", show);

  // A shell may quote the command in its syntax error.
  weir->set("server_password_command", "'VAULT_TOKEN=hunter2 true; (true) hunter3'");
  weir->reload();
  const std::string refusal =
      Connection(weir->conninfo("weir_scram", "postgres") + " password=own").error();
  EXPECT_TRUE(mentions(refusal, "server_password_command ended with exit code 2"));
  EXPECT_FALSE(mentions(refusal, "hunter"));
  Connection console(weir->conninfo("postgres", "pgweir"));
  EXPECT_FALSE(console.exec("SET server_password_command = 'VAULT_TOKEN=hunter4 true'").ok());
  EXPECT_FALSE(weir->logged("hunter"));
  EXPECT_FALSE(weir->logged("scram secret"));
}

TEST_F(PasswordCommandTest, a_client_that_pgweir_has_not_authenticated_gets_no_token) {
  start({{"allow_clear_text_frontend_auth", "on"}, {"sr_check_user", "'weir_scram'"}}, "");
  EXPECT_EQ(login("scram secret"), kAdmitted) << "the server checks a forwarded password";
  EXPECT_TRUE(mentions(login("wrong"), LoginFixture::kWrongPassword));
  weir->add_file("pool_passwd", "weir_scram:own\n");
  weir->reload();
  EXPECT_EQ(login(), kAdmitted);
  EXPECT_TRUE(mentions(login("wrong"), LoginFixture::kWrongPassword));
  weir->add_file("pool_passwd", "other:own\n");
  weir->reload();
  EXPECT_TRUE(mentions(login(), LoginFixture::kWrongPassword)) << "although the pool is open";
}

TEST_F(PasswordCommandTest, trust_runs_no_command_for_a_user_that_is_named_nowhere) {
  weir =
      std::make_unique<Pgweir>(cluster, Settings{{"enable_pool_hba", "on"}}, Pgweir::Unstarted{});
  weir->add_file("pool_hba.conf", "host all all 127.0.0.1/32 trust\n");
  weir->set("server_password_command", "'" + install_script(*weir, "scram secret") + "'");
  weir->start();
  for (const char* user : {"weir_scram", "invented"}) {
    EXPECT_NE(login("", user), kAdmitted);
    EXPECT_FALSE(mentions(runs_of(*weir), user));
  }
  weir->set("server_password_users", "'weir_scram'");
  weir->reload();
  EXPECT_EQ(login(""), kAdmitted);
}

TEST_F(PasswordCommandTest, a_hanging_command_is_killed_and_delays_no_other_user) {
  start(
      {{"server_password_command", "'sleep 60 & wait'"}, {"server_password_command_timeout", "1"}});
  EXPECT_TRUE(mentions(login(), "server_password_command took longer than 1 s"));
  EXPECT_EQ(login("", "app"), kAdmitted);
  EXPECT_TRUE(weir->logged("took longer than 1 s"));
  weir->set("server_password_command", "'echo scram secret'");
  weir->reload();
  EXPECT_EQ(login(), kAdmitted);
  weir->set("server_password_command", "'echo wrong'");
  weir->reload();
  EXPECT_TRUE(mentions(login(), LoginFixture::kWrongPassword)) << "the reload drops the cache";
  EXPECT_FALSE(weir->logged("scram secret"));
}

TEST_F(PasswordCommandTest, a_rejected_token_is_named_in_the_hint_and_once_in_the_log) {
  // The first command prints another token in each run.
  for (const char* command : {"'echo stale-token$$'", "'echo stale-token'"}) {
    start({{"server_password_command", command}});
    for (int i = 0; i < 3; ++i)
      EXPECT_TRUE(mentions(login(), "rejected the password from pgweir's server_password_command"));
    const std::string log = weir->log();
    const char* warning = "rejected the password from server_password_command for user";
    EXPECT_TRUE(mentions(log, warning));
    EXPECT_EQ(log.find(warning), log.rfind(warning)) << log;
    EXPECT_FALSE(mentions(log, "stale-token"));
  }
}

TEST_F(PasswordCommandTest, a_token_is_renewed_and_the_pool_outlives_a_failing_command) {
  start({{"server_password_lifetime", "1"}, {"num_init_children", "1"}});
  EXPECT_EQ(login(), kAdmitted);
  const auto runs = count_runs(*weir);
  expect_soon("a renewal without a login", [&] { return count_runs(*weir) > runs; });
  std::filesystem::remove(weir->folder() + "/token");
  expect_soon("the warning", [&] { return weir->logged("ended with exit code 7"); });
  const auto failed = count_runs(*weir);
  expect_soon("a retry, when the token has expired", [&] { return count_runs(*weir) > failed; });
  EXPECT_EQ(login(), kAdmitted);
  EXPECT_TRUE(
      mentions(Connection(weir->conninfo("weir_scram", "postgres") + " password=own").error(),
               "server_password_command ended with exit code 7"));
  set_token(*weir, "scram secret");
  expect_soon("the recovery", [&] { return weir->logged("works again"); });
}

struct RotatedTokenTest : LoginFixture {
  std::string rotate(char letter) {
    std::string token = "token" + std::string(1000, letter); // PostgreSQL hashes no more than 1 kB
    admin.must("ALTER ROLE ann PASSWORD '" + token + "'");
    return token;
  }
};

TEST_F(RotatedTokenTest, a_direct_entry_replaces_a_rejected_token) {
  server_method("password", 1);
  const std::string entry = "shop = @0 dbname=app user=ann";
  const IniPgweir proxy(cluster, entry);
  const std::string command = install_script(proxy, rotate('a'));
  proxy.write_ini(entry, "server_lifetime = 0\nserver_password_command = " + command);
  proxy.must("RELOAD");
  Connection client(proxy.conninfo("guest", "shop"));
  EXPECT_EQ(client.value("SELECT current_user"), "ann");
  for (const char letter : {'b', 'c'}) {
    set_token(proxy, rotate(letter));
    EXPECT_EQ(client.value("SELECT current_user"), "ann") << "on a new connection";
  }
  EXPECT_EQ(count_runs(proxy), 3);
  admin.must("ALTER ROLE ann PASSWORD 'unknown'");
  for (int i = 0; i < 10; ++i) EXPECT_NE(login(proxy.conninfo("guest", "shop")), kAdmitted);
  EXPECT_LT(count_runs(proxy), 9) << "further runs are paced";
  EXPECT_FALSE(proxy.logged("tokena") || proxy.logged("tokenc"));
}

TEST_F(RotatedTokenTest, health_checks_replace_a_rejected_token) {
  weir = std::make_unique<Pgweir>(cluster,
                                  Settings{{"sr_check_user", "'ann'"},
                                           {"health_check_user", "'ann'"},
                                           {"server_password_users", "'ann'"}},
                                  Pgweir::Unstarted{});
  weir->set("server_password_command", "'" + install_script(*weir, "first") + "'");
  weir->start();
  set_token(*weir, rotate('a'));
  const std::string rotated_at = admin.value("SELECT now()");
  admin.must("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'ann'");
  expect_soon("a new check connection", [&] {
    return admin.value("SELECT count(*) FROM pg_stat_activity WHERE usename = 'ann' AND "
                       "backend_start > '" +
                       rotated_at + "'") != "0";
  });
  EXPECT_FALSE(weir->logged("authentication failed"));
}

} // namespace
} // namespace weir::test
