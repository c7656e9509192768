// The defaults of each kind of file, and the lines of earlier releases.
#include <gtest/gtest.h>

#include "common/config/effective.h"
#include "common/config/environment.h"
#include "common/config/loader.h"

namespace weir::config {
namespace {

const std::string kServers = "backend_hostname0 = 'a'\nbackend_port0 = 5432\n"
                             "backend_hostname1 = 'b'\nbackend_port1 = 5432\n";
const std::string kPgpool = "dialect = pgpool\n" + kServers;
const std::string kIni = "[pgbouncer]\n" + kServers;

LoadOutcome outcome_of(const std::string& text, const Variables& variables = {}) {
  return load_with({text.empty() ? std::string(kNoFile) : "/c/main.conf", variables, {}},
                   [&](const std::string& path) -> Result<std::string> {
                     if (path != "/c/main.conf") return invalid_setting("no such file");
                     return text;
                   });
}

Config config_of(const std::string& text, const Variables& variables = {}) {
  const LoadOutcome outcome = outcome_of(text, variables);
  if (outcome.config == nullptr) throw std::runtime_error(outcome.errors.at(0).message);
  return *outcome.config;
}

EffectiveClient client_of(const std::string& text, const Variables& variables = {}) {
  return effective_client(config_of(text, variables), "shop", "ann");
}

TEST(Defaults, every_kind_of_file_gets_the_safe_ones) {
  for (const Config& config : {config_of(kServers), config_of(kPgpool), config_of(kIni),
                               config_of("", {{"PGWEIR_BACKENDS", "a,b"}})}) {
    EXPECT_EQ(config.causal_reads, "strict");
    EXPECT_EQ(config.server_tls_sslmode, "prefer");
    EXPECT_EQ(config.http_allowed_hosts, std::vector<std::string>{"localhost"});
    EXPECT_TRUE(config.isolate_custom_settings);
    EXPECT_EQ(config.ssl_cert_match_dns_names, config.dialect == Dialect::PgBouncer);
  }
}

TEST(Defaults, a_file_that_names_only_the_servers_pools_and_splits) {
  const Config config = config_of(kServers);
  EXPECT_EQ(config.pool_mode, "transaction");
  EXPECT_EQ(config.default_pool_size, 20);
  EXPECT_LE(config.num_init_children, 8);
  EXPECT_EQ(config.backends.at(1).health_check_timeout, 3);
  EXPECT_EQ(config.primary_weight, 0);
  for (const BackendConfig& node : config.backends) EXPECT_EQ(node.weight, 1);
}

TEST(Defaults, a_foreign_file_keeps_its_pool_mode_sizes_and_weights) {
  const Config pgpool = config_of(kPgpool);
  EXPECT_EQ(pgpool.default_pool_size, 0);
  EXPECT_EQ(pgpool.num_init_children, 32);
  EXPECT_EQ(pgpool.backends.at(1).health_check_timeout, 20);
  for (const Config& config : {pgpool, config_of(kIni)}) {
    EXPECT_EQ(config.pool_mode, "session");
    EXPECT_EQ(config.primary_weight, -1);
    EXPECT_EQ(config.backends.at(1).weight, 0);
  }
  EXPECT_EQ(config_of("pool_mode = statement\n" + kPgpool).pool_mode, "statement");
}

TEST(Defaults, no_default_replaces_a_written_weight) {
  EXPECT_EQ(config_of(kServers + "backend_weight0 = 3").primary_weight, -1);
  EXPECT_EQ(config_of(kServers + "backend_weight0 = 3\nprimary_weight = 0").primary_weight, 0);
  const Config without_standby = config_of(kServers + "backend_weight1 = 0");
  EXPECT_EQ(without_standby.backends.at(1).weight, 0);
  EXPECT_EQ(without_standby.primary_weight, 0);
}

TEST(Defaults, subscribers_get_no_reads_unless_they_have_a_weight) {
  const Config config = config_of(kServers + "backend_clustering_mode = logical_replication");
  EXPECT_EQ(config.backends.at(1).weight, 0);
}

TEST(Defaults, the_systems_authorities_imply_verify_full) {
  const std::string system = "server_tls_ca_file = system\n";
  for (const std::string& text : {system, system + "server_tls_sslmode = ''", kIni + system})
    EXPECT_EQ(config_of(text).server_tls_sslmode, "verify-full") << text;
  EXPECT_EQ(config_of(system + "server_tls_sslmode = require").server_tls_sslmode, "require");
}

TEST(Defaults, a_mode_that_is_written_anywhere_also_applies_to_the_standby_route) {
  const EffectiveClient unset = client_of(kServers + "[users]\nbob = causal_reads=strict");
  EXPECT_FALSE(unset.has_chosen_mode);
  EXPECT_EQ(unset.causal_reads, CausalMode::Strict);
  EXPECT_EQ(unset.standby_route_causal_reads, CausalMode::Session);
  EXPECT_EQ(unset.standby_port_causal_reads, CausalMode::Session);
  for (const EffectiveClient& client :
       {client_of("causal_reads = strict"), client_of("[users]\nann = causal_reads=strict"),
        client_of("[databases]\nshop = causal_reads=strict"),
        client_of(kServers, {{"PGWEIR_CAUSAL_READS", "strict"}})}) {
    EXPECT_TRUE(client.has_chosen_mode);
    EXPECT_EQ(client.standby_route_causal_reads, CausalMode::Strict);
    EXPECT_EQ(client.standby_port_causal_reads, CausalMode::Strict);
  }
}

TEST(Defaults, a_shared_port_changes_no_mode_and_says_what_that_means) {
  const std::string text = kServers + "so_reuseport = on\ncausal_reads = global";
  EXPECT_EQ(client_of(text).causal_reads, CausalMode::Global);
  EXPECT_NE(outcome_of(text).notices.at(0).find("so_reuseport"), std::string::npos);
}

TEST(RemovedValues, one_is_an_error_that_names_its_replacement) {
  const std::pair<const char*, const char*> cases[] = {
      {"server_loss_action = error", "always disconnected"},
      {"[users]\nann = server_loss_action=error", "always disconnected"},
      {"memqcache_clear_on_reload = no", "SET on the console"},
      {"plan_unnamed = true", "named statements"},
      {"predict_writes = off", "BEGIN READ ONLY"},
      {"switchover_checks = anything", "FORCE"},
      {"transaction_routing = MOVE", "use split"},
      {"[databases]\nshop = transaction_routing=move", "use split"}};
  for (const std::string& start : {kServers, kPgpool, kIni}) {
    for (const auto& [line, advice] : cases) {
      const LoadOutcome outcome = outcome_of(start + line);
      ASSERT_EQ(outcome.errors.size(), 1U) << start << line;
      EXPECT_NE(outcome.errors[0].message.find(advice), std::string::npos) << line;
    }
  }
  EXPECT_EQ(outcome_of(kServers, {{"PGWEIR_SERVER_LOSS_ACTION", "error"}}).errors.size(), 1U);
}

TEST(RemovedValues, only_a_pgbouncer_ini_matches_dns_names) {
  const std::string on = "ssl_cert_match_dns_names = on";
  for (const std::string& start : {kServers, kPgpool}) {
    const LoadOutcome outcome = outcome_of(start + on);
    ASSERT_EQ(outcome.errors.size(), 1U);
    EXPECT_NE(outcome.errors[0].message.find("auth_ident_file"), std::string::npos);
  }
  EXPECT_TRUE(outcome_of(kIni + on).config->ssl_cert_match_dns_names);
  EXPECT_FALSE(outcome_of(kIni + "ssl_cert_match_dns_names = 0").config->ssl_cert_match_dns_names);
}

TEST(InvalidValues, are_errors) {
  for (const char* mode : {"''", "'rw-------'", "0999", "1777"})
    EXPECT_EQ(outcome_of(kServers + "log_file_mode = " + mode).errors.size(), 1U) << mode;
  for (const char* list : {"cache_safe_memqcache_table_list", "cache_unsafe_memqcache_table_list"})
    EXPECT_EQ(outcome_of(kServers + list + " = 'a,(b'").errors.size(), 1U) << list;
}

TEST(RemovedValues, a_line_that_asks_for_what_remains_loads) {
  for (const std::string& start : {kServers, kPgpool, kIni}) {
    const LoadOutcome outcome = outcome_of(
        start + "memqcache_clear_on_reload = on\n"
                "plan_unnamed = 0\n"
                "predict_writes = auto\n"
                "so_reuseport_strict_reads = yes\n"
                "server_loss_action = 'disconnect'\n[users]\nann = server_loss_action=disconnect",
        {{"PGWEIR_SERVER_LOSS_ACTION", "disconnect"}});
    EXPECT_TRUE(outcome.errors.empty() && outcome.warnings.empty()) << start;
  }
}

TEST(RemovedValues, the_file_of_the_init_of_1_0_0_keeps_its_meaning) {
  const LoadOutcome outcome = outcome_of(R"(
listen_addresses = 'localhost'    # '*' for all; set up TLS first
port = 9999
http_port = 9797                  # status page and metrics, on loopback
http_allowed_hosts = 'localhost'  # the names in its URLs
num_init_children = 2             # one for each core
pool_mode = transaction
default_pool_size = 20            # server connections per database, user and node
causal_reads = global             # a read sees every earlier write through this pgweir
delay_threshold_by_time = 5s      # a standby that lags more gets no reads
sr_check_period = 2               # seconds between two measurements of the lag
server_loss_action = disconnect   # a transaction that loses its server ends as on a direct connection
auto_promote = off
synchronous_mode = off
health_check_timeout = 3          # a server that is silent for this many seconds is down
sr_check_user = 'pgweir'          # health checks and catalog lookups
sr_check_database = 'postgres'
recovery_database = 'postgres'
auth_user = 'pgweir_auth'         # looks up the passwords of clients
auth_dbname = 'postgres'
auth_query = 'SELECT * FROM pgweir_auth.lookup($1)'
auth_type = scram-sha-256
ssl_cert_match_dns_names = off    # only the common name of a client certificate names its user
pid_file_name = 'pgweir.pid'
logfile = 'pgweir.log'
primary_weight = 0                # replaces the weight of the current primary
backend_weight0 = 1
backend_weight1 = 1
)" + kServers);
  ASSERT_NE(outcome.config, nullptr);
  EXPECT_TRUE(outcome.warnings.empty() && outcome.notices.empty());
  EXPECT_EQ(effective_client(*outcome.config, "shop", "ann").causal_reads, CausalMode::Global);
  EXPECT_EQ(outcome.config->primary_weight, 0);
}

} // namespace
} // namespace weir::config
