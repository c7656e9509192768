#include "test/support/init_settings.h"

namespace weir::test {
namespace {

// These say how pgweir behaves, as opposed to where it and the servers are.
Settings behavior() {
  return {{"pool_mode", "transaction"},
          {"default_pool_size", "20"},
          {"causal_reads", "global"},
          {"server_loss_action", "disconnect"},
          {"health_check_timeout", "3"},
          {"allow_clear_text_frontend_auth", "on"},
          {"ssl_cert_match_dns_names", "off"},
          {"http_allowed_hosts", "'localhost'"},
          {"recovery_database", "'app'"},
          {"delay_threshold_by_time", "5s"},
          {"sr_check_period", "2"}};
}

} // namespace

Settings init_settings(const Cluster& cluster) {
  Settings settings = behavior();
  settings.insert({{"listen_addresses", "'localhost'"},
                   {"port", "9999"},
                   {"http_port", "9797"},
                   {"pid_file_name", "'pgweir.pid'"},
                   {"logfile", "'pgweir.log'"},
                   {"num_init_children", "2"},
                   {"auto_promote", "off"},
                   {"synchronous_mode", "off"},
                   {"sr_check_user", "'weir_check'"},
                   {"sr_check_database", "'app'"},
                   {"primary_weight", "0"}});
  for (int node = 0; node < kNodes; ++node) {
    const std::string id = std::to_string(node);
    settings["backend_hostname" + id] = "'127.0.0.1'";
    settings["backend_port" + id] = std::to_string(cluster.port(node));
    settings["backend_weight" + id] = "1";
  }
  return settings;
}

Settings with_patient_reads(Settings changes) {
  if (!changes.contains("causal_reads")) changes.emplace("causal_reads_timeout", "10s");
  // Under a threshold, a standby gets no read before its first measurement.
  changes.emplace("delay_threshold_by_time", "");
  return changes;
}

Settings with_pgpool_defaults(Settings changes) {
  changes = with_patient_reads(std::move(changes));
  for (const auto& [name, value] : behavior()) changes.emplace(name, "");
  return changes;
}

} // namespace weir::test
