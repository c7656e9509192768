// The slot name and application_name of a standby. Both stay the same over changes of the primary,
// so that synchronous_standby_names keeps matching and no unused slots remain. Pure.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::rejoin {

bool is_slot_name(std::string_view name);

struct SlotFacts {
  std::string own_slot; // primary_slot_name
  std::optional<int> node;
  std::string host_name;
  std::string port;
};

// In order of preference. The first that no other standby is using applies.
std::vector<std::string> slot_candidates(const SlotFacts& facts);

// The names in a value of synchronous_standby_names, without "*".
std::vector<std::string> synchronous_names(std::string_view setting);

struct NameFacts {
  std::string own_name; // application_name in primary_conninfo
  std::string cluster_name;
  std::string host_name;
  std::vector<std::string> synchronous; // on the primary
  std::vector<std::string> taken;       // by the primary itself, and by its other standbys
};

std::string choose_name(const NameFacts& facts);

// Whether `names` has `name`. PostgreSQL compares standby names without regard to case.
bool has_name(const std::vector<std::string>& names, std::string_view name);

} // namespace weir::rejoin
