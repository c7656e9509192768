// Keeps a queue for a table's lock from taking a whole pool.
//
// Health lists the server processes that wait. Each child marks what its own waiting connections
// run, in UsageCounts, where the other children see it. While a table's lock has a queue:
// - a pool grows beyond its size, so that a quarter of that size does not wait (extra_for_waiters),
// - a request that resembles a waiting one does not get those connections.
// Nothing here costs a request more than one test while no session waits.
#pragma once

#include <map>
#include <optional>
#include <vector>

#include "child/pool/backend_group.h"
#include "child/pool/pool_services.h"

namespace weir::child {

class LockQueues {
public:
  explicit LockQueues(const PoolServices& services) : services_(services), usage_(services.usage) {}

  // A connection that a session holds, and the statement that this session runs, or null.
  struct InUse {
    const Backend* backend;
    const parser::Entry* running;
  };
  // True if update() is due.
  bool is_outdated() const;
  void update(const std::vector<InUse>& connections);

  // How many connections the pool may have beyond its size.
  std::int32_t extra(const ledger::PoolName& pool, std::int32_t size) const;
  // The request would probably join the queue for a table's lock.
  bool would_wait(const BackendGroup& group, const PoolStatement& request) const {
    return !waits_.empty() && resembles_waiter(group, request);
  }
  // Whether calls of this statement wait for any lock. Also true until a check has looked at those
  // that had begun at `since`.
  bool may_be_victim(const BackendGroup& group, std::uint64_t fingerprint, Monotonic since) const;
  // The server process that this one waits for. With pid 0, the holder of the longest queue.
  std::optional<std::int32_t> holder(int node, std::int32_t pid) const;

private:
  enum class Mark : std::uint8_t { Connection = 1, Statement, Read, Write };

  shmem::Observations& observations() const {
    return services_.runtime.context().mapping->observations();
  }
  std::int64_t now_ms() const { return monotonic_milliseconds(services_.runtime.loop().now()); }
  std::uint64_t key_of(const ledger::PoolName& pool) const {
    return usage_.key_of_pool(pool.database, pool.user, pool.node);
  }
  std::uint64_t key_of(std::uint64_t subject, Mark mark) const {
    return usage_.key_of(subject, static_cast<std::uint64_t>(mark));
  }
  std::int32_t marks(std::uint64_t subject, Mark mark) const {
    return usage_.sum(key_of(subject, mark)).count;
  }
  void add_mark(std::uint64_t subject, Mark mark);
  void mark_waiter(const InUse& waiter);
  bool has_table_queue(int node) const;
  bool resembles_waiter(const BackendGroup& group, const PoolStatement& request) const;

  const PoolServices& services_;
  UsageCounts& usage_;
  std::uint64_t changes_seen_ = 0;
  std::map<int, shmem::LockWaits> waits_; // of the nodes that have any
  std::vector<UsageCounts::Hold> marks_;
};

} // namespace weir::child
