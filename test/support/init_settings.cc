#include "test/support/init_settings.h"

namespace weir::test {

Settings init_settings(const Cluster& cluster) {
  Settings settings{{"listen_addresses", "'localhost'"},
                    {"port", "9999"},
                    {"http_port", "9797"},
                    {"pid_file_name", "'pgweir.pid'"},
                    {"logfile", "'pgweir.log'"},
                    {"auto_promote", "off"},
                    {"sr_check_user", "'weir_check'"},
                    {"sr_check_database", "'app'"},
                    {"recovery_database", "'app'"},
                    {"allow_clear_text_frontend_auth", "on"}};
  for (int node = 0; node < kNodes; ++node) {
    const std::string id = std::to_string(node);
    settings["backend_hostname" + id] = "'127.0.0.1'";
    settings["backend_port" + id] = std::to_string(cluster.port(node));
  }
  return settings;
}

Settings with_patient_reads(Settings changes) {
  if (!changes.contains("causal_reads")) changes.emplace("causal_reads_timeout", "10s");
  return changes;
}

Settings with_pgpool_defaults(Settings changes) {
  changes = with_patient_reads(std::move(changes));
  changes.insert({{"pool_mode", "session"},
                  {"default_pool_size", "0"},
                  {"health_check_timeout", "20"},
                  {"allow_clear_text_frontend_auth", ""},
                  {"recovery_database", ""}});
  return changes;
}

} // namespace weir::test
