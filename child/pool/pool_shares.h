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

  PoolShares(const PoolServices& services, Leases& leases)
      : services_(services), usage_(services.usage), leases_(leases) {}

  // Call when a request arrives, and again when it leaves the queue after a wait.
  void note_use(BackendGroup& group, const AcquireRequest& request,
                Monotonic::duration waited = {});

  enum class Place : std::uint8_t { NotDeferred, FirstDeferred };
  // Nothing if the request must be deferred. `since` is its arrival. An empty hold lets it
  // proceed, but it is judged again if it has to queue.
  std::optional<UsageCounts::Hold> admit(BackendGroup& group, const AcquireRequest& request,
                                         Monotonic since, Place place = Place::NotDeferred);
  // Call after each change of the statement's deferred requests, and at each poll.
  void publish_deferred(BackendGroup& group, std::uint64_t fingerprint, Monotonic first_since);

  // Applies overload_wait_timeout, and reports a statement that fills the pool. It extends the
  // deadline of such a read, which would otherwise move to the primary, and returns an early
  // Timeout for one that is on the primary needlessly.
  std::optional<AcquireFailure> review(BackendGroup& group, BackendGroup::Waiting& waiting,
                                       WaitsFor reason);

private:
  struct Finding {
    std::uint64_t statement = 0;
    WaitsFor reason = WaitsFor::Connection;
    Monotonic at{};
    PoolUsage usage{};
    bool dominates = false;
    std::uint64_t culprit = 0; // then the fingerprint that runs on those connections, if known
  };

  std::uint64_t pool_key(BackendGroup& group) const;
  std::uint64_t statement_key(BackendGroup& group, std::uint64_t fingerprint) const {
    return usage_.key_of(pool_key(group), fingerprint);
  }
  Monotonic now() const { return services_.runtime.loop().now(); }
  std::int32_t capacity(BackendGroup& group);
  bool is_small_part(const BackendGroup& group, const UsageCounts::Hold& hold) const;
  PoolUsage usage_of(BackendGroup& group, std::uint64_t statement, UsageCounts::Among among);
  const Finding& examine(BackendGroup& group, const PoolStatement& waiting, WaitsFor reason);
  bool is_serving(const BackendGroup& group) const;
  bool has_answered_since(BackendGroup& group, Monotonic since);
  std::uint64_t find_culprit(std::uint64_t statement, const PoolStatement& waiting) const;
  void report(BackendGroup& group, std::uint64_t fingerprint, const PoolUsage& usage);

  const PoolServices& services_;
  UsageCounts& usage_;
  Leases& leases_;
  // A queue has many calls of one statement, and they are reviewed in the same turn.
  Finding last_finding_;
  SpacedReports warnings_{std::chrono::minutes(1)};
};

} // namespace weir::child
