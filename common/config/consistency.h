// Checks that need the whole configuration. Pure.
#pragma once

#include <string>
#include <vector>

#include "common/config/config.h"

namespace weir::config {

struct Conflict {
  std::string parameter; // whose line the error names; empty for the file as a whole
  std::string message;
};

// Reasons to reject the configuration.
std::vector<Conflict> find_conflicts(const Config& config);

// Indexes the tenants and resolves budget_coordination = auto. Returns the budget's conflicts.
std::vector<Conflict> settle_budget(Config& config);

// Applies the default that connect_on_demand changes. Returns what needs constant health checks.
std::vector<Conflict> settle_on_demand(Config& config);

// Notices about valid settings that probably do not do what their author expects.
std::vector<std::string> find_surprises(const Config& config);

// Gives weight 1 to the nodes that have none, except in a foreign file. If backend_weight0 is set,
// primary_weight defaults to -1.
void settle_weights(Config& config);
// As in libpq, the system's CAs make verify-full the default of server_tls_sslmode.
void settle_server_tls(Config& config);
// Moves a user and password out of patroni_urls, whose value is shown and logged.
void settle_patroni_login(Config& config);
// Where pgweir promotes, synchronous_mode defaults to on.
void settle_promotion(Config& config);

} // namespace weir::config
