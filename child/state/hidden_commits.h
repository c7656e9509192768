// Which commits a standby shows and the primary does not, from one reply of each. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

namespace weir::child {

// A standby's snapshot does not list its running transactions, so its query looks up the status of
// this many of the newest ones.
inline constexpr std::uint64_t kRecentTransactions = 1000;

// Both texts have the form xmin:xmax:list. The primary's is its snapshot. The standby's lists the
// recent transactions that it has not seen commit. The result is nothing if a text is invalid, or
// if the answer depends on an older transaction.
std::optional<std::vector<std::uint64_t>> hidden_commits(std::string_view primary,
                                                         std::string_view standby);

} // namespace weir::child
