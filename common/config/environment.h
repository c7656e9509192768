// Configuration through PGWEIR_* variables, and the defaults that suit a container. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "common/config/loader.h"

namespace weir::config {

using Variables = std::map<std::string, std::string>;

// As LoadRequest::path: there is no configuration file.
inline constexpr std::string_view kNoFile = "(no file)";
// Lists the nodes as HOST[:PORT], separated by commas.
inline constexpr const char* kBackendsVariable = "PGWEIR_BACKENDS";
// Holds the text of the password file.
inline constexpr const char* kUsersVariable = "PGWEIR_USERS";
// The value of pool_passwd that selects that variable.
inline constexpr std::string_view kUsersInEnvironment = "$PGWEIR_USERS";

struct EnvironmentSettings {
  struct Setting {
    std::string variable;
    std::string parameter;
    std::string value;
  };
  std::vector<Setting> settings;    // a later one overrides an earlier one
  std::vector<ConfError> errors;    // they never contain a secret
  std::vector<std::string> unknown; // variables that name no parameter
};

// `read` fetches the secrets that PGWEIR_<PARAMETER>_FILE names. The variables that Kubernetes and
// Docker define for a service whose name begins with "pgweir" are left out.
EnvironmentSettings read_environment(const Variables& variables, const ReadFile& read);

// Whether the variables are enough to start without a file.
bool names_a_node(const Variables& variables);
// What replaces the file then. It needs no writable directory, and requires a password from every
// client unless `given` selects another method.
SettingPairs defaults_without_file(const EnvironmentSettings& given);

// Operators write a [databases] entry with the primary's address. If that is node 0, the entry uses
// the nodes instead, so that its reads are balanced.
void route_entries_to_nodes(Config& config);

// By default the primary among several listed nodes gets no reads, and each standby has weight 1.
// If a variable or an option sets a node's weight, or primary_weight is set to -1, the weights
// follow the node numbers instead, and the first node has weight 0. Call it after all settings.
void weigh_listed_nodes_by_role(Config& config, const Variables& variables);

// The number of children for a file that does not set it, under a quota of `cpus`. It is below
// config.num_init_children only if the fewer children can serve as many clients.
std::int64_t children_under_quota(const Config& config, int cpus);

} // namespace weir::config
