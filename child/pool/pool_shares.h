// Applies share_rules.h to the pools of this child, with the counts of all children.
// BackendCache keeps the queues; a request that is over its share is "deferred" there.
#pragma once

#include <optional>

#include "child/pool/backend_group.h"
#include "child/pool/leases.h"
#include "child/pool/share_rules.h"
#include "common/base/spaced_reports.h"

namespace weir::child {

class PoolShares {
public:
  // How often deferred requests must be offered to admit().
  static constexpr Milliseconds kPollPeriod{10};

  PoolShares(const PoolServices& services, Leases& leases, const LockQueues& locks)
      : services_(services), usage_(services.usage), leases_(leases), locks_(locks) {}

  // Call when a request arrives. The hold counts it as a demand on the pool.
  UsageCounts::Hold on_request(BackendGroup& group, const AcquireRequest& request);
  // Whether the request must queue behind deferred calls of its statement.
  bool follows_deferred(const BackendGroup& group, const AcquireRequest& request) const {
    return group.deferred.contains(request.statement.fingerprint) && has_share(group, request);
  }

  enum class Verdict : std::uint8_t {
    NoShare, // it is served in order of arrival, and judged again when its turn comes
    Within,
    Over, // the hold is empty, and the request must be deferred
  };
  // Adds the request's statement to its hold. `since` is its arrival.
  Verdict admit(BackendGroup& group, const AcquireRequest& request, Monotonic since,
                UsageCounts::Hold& hold);
  // The statement's connections in all children.
  std::int32_t held_by(BackendGroup& group, std::uint64_t fingerprint) const {
    return usage_.sum(statement_key(group, fingerprint)).count;
  }
  Holders holders(BackendGroup& group) const { return usage_.holders(pool_key(group)); }
  // Call when a connection of the group has become pinned by LISTEN.
  void report_listeners(BackendGroup& group);
  // Call after each change of the statement's deferred requests, and at each poll.
  void publish_deferred(BackendGroup& group, std::uint64_t fingerprint, Monotonic first_since);

  // Applies overload_wait_timeout, and reports a statement that fills the pool. It returns an early
  // Timeout for such a read that is on the primary needlessly.
  std::optional<AcquireFailure> review(BackendGroup& group, BackendGroup::Waiting& waiting);

private:
  struct Finding {
    std::uint64_t statement = 0;
    Monotonic at{};
    PoolUsage usage{};
    std::uint32_t finished = 0;
    Monotonic last_other_use{};
    std::uint64_t culprit = 0; // if it fills the pool: what runs on those connections, if known
  };

  std::uint64_t pool_key(BackendGroup& group) const;
  std::uint64_t statement_key(BackendGroup& group, std::uint64_t fingerprint) const {
    return usage_.key_of(pool_key(group), fingerprint);
  }
  Monotonic now() const { return services_.runtime.loop().now(); }
  std::int32_t capacity(BackendGroup& group);
  bool has_share(const BackendGroup& group, const AcquireRequest& request) const;
  std::int64_t most_for_waiter(BackendGroup& group, const PoolStatement& statement);
  bool is_alone(BackendGroup& group, std::uint64_t fingerprint);
  std::int64_t room_in_child(BackendGroup& group, std::uint64_t statement, Monotonic since);
  PoolUsage usage_of(BackendGroup& group, std::uint64_t statement, UsageCounts::Among among);
  const Finding& examine(BackendGroup& group, const PoolStatement& waiting);
  bool is_serving(const BackendGroup& group) const;
  bool has_answered_since(BackendGroup& group, Monotonic since);
  std::uint64_t find_culprit(std::uint64_t statement, const PoolStatement& waiting) const;
  void report(BackendGroup& group, std::uint64_t fingerprint, const PoolUsage& usage,
              Monotonic since);

  const PoolServices& services_;
  UsageCounts& usage_;
  Leases& leases_;
  const LockQueues& locks_;
  // A queue has many calls of one statement, and they are reviewed in the same turn.
  Finding last_finding_;
  SpacedReports warnings_{std::chrono::minutes(1)};
};

} // namespace weir::child
