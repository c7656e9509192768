// Looks up the hosts that the setup commands are given. The lookups block.
#pragma once

#include <optional>
#include <string>
#include <vector>

namespace weir::deploy {

// Numeric. Empty if the name is unknown.
std::vector<std::string> addresses_of(const std::string& host);

// The index of the only host that has an address of this machine.
std::optional<std::size_t> own_host(const std::vector<std::string>& hosts);

} // namespace weir::deploy
