// Forks and watches all processes of pgweir: starts them, replaces what dies, stops them.
//
// A forked child, first or respawned: leaves the inherited event loop alone (event_reinit), resets
// signals, arms its own end with the parent's, closes what is not for it, and runs its role with a
// RoleContext; no globals are handed over.
#pragma once

#include <sys/types.h>

#include <deque>
#include <functional>
#include <string>

#include "common/base/io/event.h"
#include "common/process/role_context.h"
#include "parent/lone_signals.h"
#include "parent/respawn.h"
#include "upgrade/roll_call.h"

namespace weir::parent {

enum class StopMode { None, Smart, Fast, Immediate };

class Supervisor {
public:
  // WATCHDOG_ENDED is called before that process is replaced, and FORKED in each new process.
  Supervisor(EventLoop& loop, process::RoleContext& context, std::function<void()> watchdog_ended,
             std::function<void()> forked);
  // All processes of the configuration. While RoleContext::takes_over, only the children and
  // health; the others follow with start_role() and start_roles().
  void start();
  void start_role(upgrade::Member::Kind kind);
  void start_roles();
  // The processes that have state to pass on in an upgrade.
  std::vector<upgrade::Forked> followers();
  void kill_stateless();
  // Takes in who has ended; call it on SIGCHLD.
  void reap();
  void stop(StopMode mode);
  // What is done when no client is left, before the other processes end; not at an immediate stop.
  // It is given what to call then.
  void set_last_act(std::function<void(std::function<void()>)> act) { last_act_ = std::move(act); }
  void signal_all(int signal);
  // A child that drains keeps its place until its last client has left: another starts beside it,
  // in a spare row.
  void replace_draining();
  // Once a second: health, PCP or HTTP is killed, and so replaced, if it shows no sign of life.
  void watch_beats();
  // Once a second: leases of children that are gone, which could not be taken in at once, and
  // whoever stands still with the ledger in its hands.
  void watch_ledger();
  // As many children accept as there shall be.
  bool ready() const;

private:
  // Of the processes that are no children.
  enum class Role {
#define ROLE(name, ...) name,
#include "parent/roles.def"
#undef ROLE
  };
  using Main = int (*)(process::RoleContext&);
  struct Slot {
    std::string title;
    Main entry = nullptr;
    int child = -1; // row of a child; -1: none, it has a role
    Role role = Role::Health;
    pid_t pid = 0;
    Monotonic started{};
    RespawnHistory history;
    Timer timer;
    upgrade::Channel channel;
    bool replaced = false;   // it drains, and another child works in its place
    bool has_leases = false; // its last process is gone, and what that held is not an orphan yet
    std::uint64_t beat = 0;
    int silent_seconds = 0;
  };

  static std::optional<upgrade::Member::Kind> kind_of(const Slot& slot);
  void spawn(Slot& slot);
  void spawn_later(Slot& slot, std::chrono::milliseconds delay);
  bool reclaim(Slot& slot);
  Slot* spare();
  [[noreturn]] void run(const Slot& slot, pid_t parent, upgrade::Channel channel);
  void ended(Slot& slot, int status);
  void stop_one(pid_t pid, int signal);
  void look_at_end();
  void end();

  EventLoop& loop_;
  process::RoleContext& context_;
  // health, other roles, then a slot for each row of a child
  std::deque<Slot> slots_;
  int wanted_children_ = 0;
  const std::function<void()> watchdog_ended_;
  const std::function<void()> forked_;
  LoneSignals lone_signals_;
  Timer grace_; // of a fast stop
  StopMode stopping_ = StopMode::None;
  std::function<void(std::function<void()>)> last_act_;
  bool acted_ = false;
};

} // namespace weir::parent
