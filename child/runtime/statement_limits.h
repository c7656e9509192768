// This child's copy of the statement limits, and the calls that count against them.
#pragma once

#include <algorithm>
#include <optional>
#include <vector>

#include "child/runtime/usage_counts.h"
#include "common/admin/statement_limits.h"

namespace weir::child {

class StatementLimits {
public:
  explicit StatementLimits(UsageCounts& usage) : usage_(usage) {}

  // True if they have changed.
  bool update(const config::Config& config, const shmem::PoolerState& state) {
    std::vector<admin::EffectiveLimit> limits = admin::effective_limits(config, state);
    std::erase_if(limits, [](const admin::EffectiveLimit& one) { return one.calls < 0; });
    return std::exchange(limits_, limits) != limits;
  }
  bool empty() const { return limits_.empty(); }
  std::optional<std::int32_t> limit_of(std::uint64_t fingerprint) const {
    const auto found =
        std::ranges::lower_bound(limits_, fingerprint, {}, &admin::EffectiveLimit::fingerprint);
    if (found == limits_.end() || found->fingerprint != fingerprint) return std::nullopt;
    return found->calls;
  }

  // Counts one call, whatever the limit is. Empty if it cannot be counted.
  UsageCounts::Hold count(std::uint64_t fingerprint) {
    UsageCounts::Hold hold;
    usage_.add_statement(hold, key_of(fingerprint));
    return hold;
  }
  // In all children.
  std::int32_t calls(std::uint64_t fingerprint) const {
    return usage_.sum(key_of(fingerprint)).count;
  }
  bool any_is_exceeded() const {
    return std::ranges::any_of(limits_, [this](const admin::EffectiveLimit& one) {
      return calls(one.fingerprint) > one.calls;
    });
  }

private:
  std::uint64_t key_of(std::uint64_t fingerprint) const { return usage_.key_of(0, fingerprint); }

  UsageCounts& usage_;
  std::vector<admin::EffectiveLimit> limits_;
};

} // namespace weir::child
