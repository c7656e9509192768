// Which standbys commits should wait for under synchronous_mode. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "cluster/synchronous/replica.h"
#include "cluster/synchronous/synchronous_set.h"
#include "common/base/clock.h"

namespace weir::cluster {

// Listed so that commits wait: in strict mode, and on a new primary until a standby follows it.
inline constexpr const char* kNoStandby = "pgweir_no_standby";

// Whether a WAL sender serves the node whose name it has. SenderCheck finds that out.
enum class SenderIdentity : std::uint8_t {
  Unknown,
  Node,
  Unconfirmed, // it confirms new WAL while the node is down
  Foreign,     // it confirms WAL that the node would not keep
};

struct WalSender {
  std::string name;
  bool streaming = false;
  bool confirms = false; // by the list that this process has loaded
  std::uint64_t flushed = 0;
  SenderIdentity identity = SenderIdentity::Unknown;
  std::uint64_t pid = 0;
  // Set if some commits wait for the replay, because of synchronous_commit = remote_apply.
  std::optional<std::uint64_t> replayed = {};
};

struct PrimaryReport {
  Monotonic at{};
  std::uint32_t timeline = 0;
  std::uint64_t flushed = 0;
  std::string list;
  // Commits start to wait only when the checkpointer has reloaded, which a busy one puts off.
  bool checkpointer_idle = false;
  std::vector<WalSender> senders;

  // Another server could confirm commits under this name.
  bool is_ambiguous(const std::string& name) const;
  // Unknown if there is no sender of that name.
  SenderIdentity identity_of(const std::string& name) const;
};

// The standby cannot be listed under its present name.
bool needs_new_name(const Replica& replica, const Replicas& all, const PrimaryReport& report);

class SynchronousChoice {
public:
  // A failover needs an answer from each listed standby, so a longer list helps nobody.
  static constexpr std::size_t kMostListed = 5;
  static constexpr Milliseconds kLagToJoin{1500};
  static constexpr Milliseconds kLagToLeave{3000};
  // The last standby stays this long without any progress. A standby reconnects every 5 s.
  static constexpr Milliseconds kLastStandbyPatience{6000};

  // Call with each report of one primary.
  StandbyNames choose(const PrimaryReport& report, const Replicas& replicas, SynchronousMode mode);

private:
  struct Progress {
    Monotonic moved_at{};
    std::uint64_t flushed = 0;
    Monotonic has_wal_of{}; // it has flushed what the primary had at this time; {}: no stream
    std::uint64_t goal = 0; // the primary's position at `goal_at`
    Monotonic goal_at{};
  };
  const Progress& track(const std::string& name, const PrimaryReport& report);

  // Of the standbys in the primary's site, or of the others.
  StandbyNames choose_among(bool local, const PrimaryReport& report, const Replicas& replicas);
  StandbyNames without_standby(const PrimaryReport& report, const Replicas& replicas,
                               SynchronousMode mode) const;

  std::optional<Monotonic> first_report_at_;
  std::map<std::string, Progress> progress_;
};

} // namespace weir::cluster
