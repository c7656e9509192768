// One node under watch: a check connection that is kept open and asked every second, fresh ones
// beside it, and what is believed of the node after each answer (judge.h).
//
// Only new connections tell whether the postmaster lives, and a full server has none for the
// checker; the one that is open goes on telling role and position. When that one ends, the next
// connect takes its place and is the check.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>

#include "common/base/io/event.h"
#include "common/process/role_context.h"
#include "common/shmem/observations.h"
#include "health/check_schedule.h"
#include "health/check_tally.h"
#include "health/judge.h"
#include "health/node_addresses.h"
#include "health/probe.h"
#include "health/replay_watch.h"
#include "health/server_tracker.h"
#include "health/storage_watch.h"

namespace weir::health {

class NodeWatch {
public:
  struct Targets {
    ProbeTarget kept;  // user, and what is asked
    ProbeTarget fresh; // of those that only log in
    // What the host name lists; empty before the first answer. The watch fills in the addresses of
    // both targets.
    Addresses listed;
    bool is_resolving = false; // that answer is on its way
  };
  struct Policy {
    Rules rules;
    CheckTimes times;
    bool is_primary = false;           // in the node table
    std::int64_t stall_timeout_ms = 0; // promote_stall_timeout; 0: none
    Milliseconds address_period{0};    // address_check_period; 0: addresses are not followed
    Purpose purpose = Purpose::Any;
    bool not_following = false; // in the node table
    int node_count = 0;
  };
  struct Owner {
    // As the configuration has it now.
    std::function<Targets()> targets;
    std::function<Policy()> policy;
    // An answer of the connection that is kept. May add to the observation, which is published
    // then.
    std::function<void(const ProbeAnswer&, shmem::Observation&)> told;
    // No server has answered at this address, nor at any other.
    std::function<void(const std::string&)> unreachable;
  };
  NodeWatch(EventLoop& loop, const process::RoleContext& context, int node, Owner owner);

  // Once a second; the first one begins.
  void tick();
  // In place of tick() while nothing uses the node. Once it is found healthy, this closes the
  // connection and starts no further check. tick(), look() and hint() end that pause.
  void rest();
  // Until the next tick: there is no such node now.
  void stop();
  // Asks the open connection now, if there is one.
  void look();
  // Somebody had trouble with the node: the next check is due now. A node that is in doubt is not
  // checked more often for it.
  void hint();
  // Its settings have changed.
  void check_soon();
  // Reads the latest report of another connection. It may be the same as in the last call.
  void take_report();

private:
  // The owner's targets with their addresses. Adopts a changed host, port or list of addresses.
  Targets current_targets();
  void follow_name(const Targets& targets);
  void note_address(const ProbeAnswer& answer);
  void check();
  void kept_answered(const ProbeAnswer& answer);
  void store_role_and_position(const ProbeAnswer& answer);
  void store_replay_obstacle();
  void store_blocked_replay(const ProbeAnswer& answer);
  void publish_lock_waits(const ProbeAnswer& answer);
  void store_lazy_commits(const ProbeAnswer& answer);
  void store_receiver(const ProbeAnswer& answer);
  void follow_address(const Sighting& found);
  void count_servers(const ProbeAnswer& answer);
  std::string_view warning() const;
  void log_query_errors(const std::vector<std::string>& errors);
  void fresh_answered(const ProbeAnswer& answer);
  // ASKED: when the question was sent over the kept connection that this is about.
  void learn(Kept kept, const ProbeAnswer* fresh, std::optional<Monotonic> asked = {});
  void unresolved();
  // `moved`: the host name is the same, but has lost the address in use.
  void begin_anew(const ProbeTarget& target, bool moved);
  void note_postmaster(Finding finding);
  void publish();
  std::int64_t now_ms() const { return monotonic_milliseconds(loop_.now()); }

  EventLoop& loop_;
  const process::RoleContext& context_;
  shmem::Observations& observations_;
  int node_;
  Owner owner_;
  Probe kept_;
  Probe fresh_;
  Timer next_{loop_, [this] { check(); }};
  Timer second_look_{loop_, [this] { look(); }}; // at a new WAL receiver, or at a wait
  Timer reconnect_;                              // of kept_
  // Silence counts after two failed checks. For the primary they overlap, because writes wait.
  Timer second_check_{loop_, [this] { check(); }};
  NodeHealth health_;
  CheckTally tally_;
  ServerTracker servers_;
  SightingHistory sightings_;
  LazyCommits lazy_commits_;
  StorageWatch storage_;
  ReplayWatch replay_;
  bool has_lock_waits_ = false; // at the last check
  Monotonic created_at_ = monotonic_now();
  std::int64_t reports_since_ms_ = 0; // a report from before this time is outdated
  shmem::Observation seen_;
  shmem::Observation published_;
  shmem::Answer last_fresh_ = shmem::Answer::None;
  std::string last_text_;                 // that came with it
  std::vector<std::string> query_errors_; // of the last answer
  std::int32_t receiver_pid_ = 0;         // of the last answer
  Monotonic fresh_at_{};
  // a new connection got 53300: what that means the open one is being asked
  std::optional<ProbeAnswer> full_;
  bool is_resting_ = false;
  bool late_ = false; // the open connection owes an answer for longer than usual
};

} // namespace weir::health
