// The value of PostgreSQL's synchronous_standby_names. Pure; accepts any bytes.
#pragma once

#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace weir::cluster {

using StandbyNames = std::set<std::string>; // in lower case

struct SynchronousList {
  int required = 0;               // confirmations for each commit
  std::vector<std::string> names; // as written, without "*"
  bool matches_all = false;       // it has "*"

  // `name` is in lower case. An unknown, empty name may be any, so it matches.
  bool matches(std::string_view name) const;
  StandbyNames lowered() const;
};

SynchronousList parse_synchronous_list(std::string_view setting);

// The value that synchronous_mode writes.
std::string list_text(const StandbyNames& names);
// The setting has exactly that form.
bool is_managed_list(std::string_view setting);
// The name needs no escaping, in a list or in the stored set.
bool is_plain_standby_name(std::string_view name);

} // namespace weir::cluster
