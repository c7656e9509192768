// How far the standbys have replayed, for causal reads. Health writes it and the children read it.
//
// Children do not know the LSN of a commit, only when they read its completion. So health
// translates each standby's replayed LSN into a time: its horizon. Times are milliseconds of the
// machine's monotonic clock. All zeros is a valid initial state.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>

#include "common/base/server_identity.h"
#include "common/shmem/atomic_max.h"
#include "common/shmem/node_view.h"

namespace weir::shmem {

// What a read must see.
struct Visibility {
  std::int64_t written_at = 0; // all writes that had completed by then; 0: none
  std::uint64_t lsn = 0;       // all WAL up to here
  bool none() const { return written_at == 0 && lsn == 0; }
  void add(const Visibility& other) {
    written_at = std::max(written_at, other.written_at);
    lsn = std::max(lsn, other.lsn);
  }
};

class WalPositions {
public:
  struct Replay {
    std::int64_t horizon = 0; // it has replayed every write that completed before this time
    std::uint64_t lsn = 0;
    std::int64_t expires_at = 0;
    ServerId server = 0; // that was sampled
  };

  bool has_replayed(int node, const Visibility& wanted, std::int64_t now) const {
    const Standby& standby = standbys_.at(static_cast<std::size_t>(node));
    return standby.expires_at > now && standby.horizon > wanted.written_at &&
           standby.lsn >= wanted.lsn;
  }
  // The same for a connection to `server`. The node's address may lead to others than the sampled
  // one, and their positions are unknown.
  bool has_replayed(int node, ServerId server, const Visibility& wanted, std::int64_t now) const {
    const std::atomic<ServerId>& sampled = standbys_.at(static_cast<std::size_t>(node)).server;
    // The second comparison detects a change of the sampled server while its position was read.
    return server != 0 && sampled == server && has_replayed(node, wanted, now) && sampled == server;
  }
  // A position of the primary that includes the writes completed by `written_at`; 0 if none is
  // known yet.
  std::uint64_t primary_lsn_after(std::int64_t written_at) const {
    return primary_sampled_at_ > written_at ? primary_lsn_.load() : 0;
  }
  // Asks for horizons later than `time`. If it returns true, the caller must wake health.
  bool request(std::int64_t time) {
    return raise_to(requested_, time) && sampler_sleeps_ && sampler_sleeps_.exchange(false);
  }
  // A read is waiting for a sample. If it returns true, the caller must wake health.
  bool await(std::int64_t now) {
    constexpr std::int64_t kResolution = 100;
    return now - awaited_at_ >= kResolution && raise_to(awaited_at_, now);
  }

  // For health. After set_sleeping(true) it must read requested() once more.
  std::int64_t requested() const { return requested_; }
  std::int64_t awaited_at() const { return awaited_at_; }
  void set_sleeping(bool sleeping) { sampler_sleeps_ = sleeping; }
  void publish(int node, const Replay& replay) {
    Standby& standby = standbys_.at(static_cast<std::size_t>(node));
    if (standby.server != replay.server) {
      standby.expires_at = 0; // first, so that no reader pairs one server with another's position
      standby.server = replay.server;
    }
    standby.horizon = replay.horizon;
    standby.lsn = replay.lsn;
    standby.expires_at = replay.expires_at;
  }
  void publish_primary(std::uint64_t lsn, std::int64_t sampled_at) {
    primary_lsn_ = lsn;
    primary_sampled_at_ = sampled_at;
  }

private:
  struct Standby {
    std::atomic<std::int64_t> horizon;
    std::atomic<std::uint64_t> lsn;
    std::atomic<std::int64_t> expires_at;
    std::atomic<ServerId> server;
  };

  std::array<Standby, kMaxNodes> standbys_{};
  std::atomic<std::uint64_t> primary_lsn_{0};
  std::atomic<std::int64_t> primary_sampled_at_{0};
  std::atomic<std::int64_t> requested_{0};
  std::atomic<std::int64_t> awaited_at_{0};
  std::atomic<bool> sampler_sleeps_{false};
};

} // namespace weir::shmem
