#include "child/state/hidden_commits.h"

#include <algorithm>

#include "common/base/number.h"
#include "common/base/text.h"

namespace weir::child {
namespace {

struct TransactionRange {
  std::uint64_t xmin = 0;
  std::uint64_t xmax = 0;
  std::vector<std::uint64_t> listed; // sorted
};

std::optional<TransactionRange> parse_range(std::string_view text) {
  const auto xmin = parse_number<std::uint64_t>(take_until(text, ':'));
  const auto xmax = parse_number<std::uint64_t>(take_until(text, ':'));
  if (!xmin || !xmax) return std::nullopt;
  TransactionRange range{*xmin, *xmax, {}};
  while (!text.empty()) {
    const auto id = parse_number<std::uint64_t>(take_until(text, ','));
    if (!id) return std::nullopt;
    range.listed.push_back(*id);
  }
  std::ranges::sort(range.listed);
  return range;
}

} // namespace

std::optional<std::vector<std::uint64_t>> hidden_commits(std::string_view primary,
                                                         std::string_view standby) {
  auto running = parse_range(primary);
  const auto replayed = parse_range(standby);
  if (!running || !replayed) return std::nullopt;
  const std::uint64_t first_recent =
      std::max(replayed->xmin, replayed->xmax - std::min(replayed->xmax, kRecentTransactions));
  if (replayed->xmax - std::min(replayed->xmax, running->xmax) > kRecentTransactions)
    return std::nullopt;
  for (std::uint64_t id = running->xmax; id < replayed->xmax; ++id) running->listed.push_back(id);

  std::vector<std::uint64_t> hidden;
  for (const std::uint64_t id : running->listed) {
    const bool runs_on_standby = id >= replayed->xmax || id == replayed->xmin;
    if (runs_on_standby || std::ranges::binary_search(replayed->listed, id)) continue;
    if (id < first_recent && id > replayed->xmin) return std::nullopt;
    // One before the standby's xmin may have been rolled back, which the primary also shows soon.
    hidden.push_back(id);
  }
  return hidden;
}

} // namespace weir::child
