// The checks of "pgweir doctor" for "pgweir rejoin". All results are warnings, because the proxy
// works without it. They apply if rejoin.conf is beside the configuration, or if pgweir promotes
// standbys itself and has no recovery script.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "common/config/config.h"
#include "tools/doctor/doctor_connector.h"
#include "tools/setup_connection.h"

namespace weir::tools {

class DoctorRejoin {
public:
  DoctorRejoin(const config::Config& config, DoctorConnector& connector)
      : config_(config), connector_(connector) {}

  // Every node can become the primary, and then a former primary, so all get the same checks.
  // `server` is connected with `login`.
  void check_node(int id, const security::ServiceLogin& login, const SetupConnection& server,
                  bool has_patroni);

private:
  bool check_cluster(const security::ServiceLogin& login, const SetupConnection& server,
                     bool has_patroni);
  void read_file(const std::string& path);
  void check_listed_servers(const std::string& path) const;
  bool check_role(const SetupConnection& server) const;
  void check_grants(security::ServiceLogin login);
  std::string role() const { return options_.at("user"); }
  std::string database() const { return options_.at("dbname"); }

  const config::Config& config_;
  DoctorConnector& connector_;
  std::optional<bool> has_role_;               // the checks apply, and the role can replicate
  std::map<std::string, std::string> options_; // of rejoin.conf, or their defaults
};

} // namespace weir::tools
