#include "monitor/read_split.h"

#include <algorithm>
#include <numeric>

namespace weir::monitor {

RecentReads RecentReads::since(const RecentReads& earlier) const {
  RecentReads added{served - earlier.served};
  for (std::size_t i = 0; i < diverted.size(); ++i)
    added.diverted[i] = diverted[i] - earlier.diverted[i];
  return added;
}

std::optional<Shortfall> RecentReads::shortfall() const {
  constexpr double kLeastReads = 5;
  constexpr double kLeastRatio = 0.1;
  const auto lost = static_cast<double>(std::reduce(diverted.begin(), diverted.end()));
  if (lost < kLeastReads) return std::nullopt;
  const double ratio = lost / (lost + static_cast<double>(served));
  if (ratio < kLeastRatio) return std::nullopt;
  const auto cause = std::ranges::max_element(diverted) - diverted.begin();
  return Shortfall{ratio, kDiversionTexts.at(static_cast<std::size_t>(cause))};
}

} // namespace weir::monitor
