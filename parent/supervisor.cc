#include "parent/supervisor.h"

#include <bsd/unistd.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <cstring>
#include <utility>

#include "budget/budget_main.h"
#include "common/base/log.h"
#include "common/config/config.h"
#include "common/ledger/ledger.h"
#include "common/process/entry.h"
#include "common/process/stop_signals.h"
#include "common/shmem/mapping.h"
#include "health/health_main.h"
#include "monitor/monitor_main.h"
#include "pcp/pcp_main.h"
#include "upgrade/child_main.h"
#include "watchdog/watchdog_main.h"

namespace weir::parent {
namespace {

constexpr std::chrono::seconds kGrace{15};
constexpr int kHealthSilence = 15; // seconds
constexpr int kPcpSilence = 5;
constexpr std::chrono::milliseconds kLedgerRetry{5};
constexpr std::int64_t kLedgerHeldMs = 1000;

void close_all(std::vector<process::ListenSocket>& sockets) {
  for (auto& socket : sockets) socket.fd.reset();
}

} // namespace

Supervisor::Supervisor(EventLoop& loop, process::RoleContext& context,
                       std::function<void()> watchdog_ended, std::function<void()> forked)
    : loop_(loop), context_(context), watchdog_ended_(std::move(watchdog_ended)),
      forked_(std::move(forked)) {}

void Supervisor::start() {
  lone_signals_.start(loop_, [this](pid_t pid, int signal) { stop_one(pid, signal); });
  const process::RoleContext& context = context_;
  const auto add = [this](Role role, const char* title, Main entry, bool wanted) {
    if (!wanted) return;
    Slot& slot = slots_.emplace_back();
    slot.title = title;
    slot.entry = entry;
    slot.role = role;
  };
#define ROLE(name, title, main, wanted) add(Role::name, title, main, wanted);
#include "parent/roles.def"
#undef ROLE
  for (int i = 0; i < context_.mapping->children(); ++i) {
    Slot& slot = slots_.emplace_back();
    slot.title = "child " + std::to_string(i);
    slot.entry = upgrade::child_main;
    slot.child = i;
  }
  wanted_children_ = static_cast<int>(context_.config->num_init_children);
  for (auto& slot : slots_) {
    const bool waits = context_.takes_over && slot.child < 0 && slot.role != Role::Health;
    if (slot.child < wanted_children_ && !waits) spawn(slot);
  }
}

std::optional<upgrade::Member::Kind> Supervisor::kind_of(const Slot& slot) {
  using enum upgrade::Member::Kind;
  if (slot.child >= 0) return Child;
  if (slot.role == Role::Watchdog) return Watchdog;
  return slot.role == Role::Budget ? std::optional(Budget) : std::nullopt;
}

void Supervisor::start_role(upgrade::Member::Kind kind) {
  const auto slot = std::ranges::find(slots_, kind, kind_of);
  if (slot != slots_.end()) spawn(*slot);
}

void Supervisor::start_roles() {
  for (auto& slot : slots_) {
    if (slot.child < 0 && slot.pid == 0 && !slot.timer.armed()) spawn(slot);
  }
}

std::vector<upgrade::Forked> Supervisor::followers() {
  std::vector<upgrade::Forked> all;
  for (auto& slot : slots_) {
    if (const auto kind = kind_of(slot); kind && slot.pid > 0)
      all.push_back({*kind, slot.pid, &slot.channel});
  }
  return all;
}

void Supervisor::kill_stateless() {
  for (const auto& slot : slots_) {
    if (!kind_of(slot) && slot.pid > 0) ::kill(slot.pid, SIGKILL);
  }
}

Supervisor::Slot* Supervisor::spare() {
  for (auto& slot : slots_) {
    if (slot.child >= 0 && slot.pid == 0 && !slot.timer.armed()) return &slot;
  }
  return nullptr;
}

void Supervisor::replace_draining() {
  if (stopping_ != StopMode::None) return;
  for (auto& slot : slots_) {
    if (slot.child < 0 || slot.pid == 0 || slot.replaced) continue;
    if (context_.mapping->child_row(slot.child).state != shmem::ChildState::Draining) continue;
    Slot* next = spare();
    if (next == nullptr) return; // when one of those that drain has ended
    slot.replaced = true;
    spawn(*next);
  }
}

void Supervisor::spawn(Slot& slot) {
  if (stopping_ != StopMode::None) return;
  if (!reclaim(slot)) return spawn_later(slot, kLedgerRetry);
  const pid_t parent = getpid();
  slot.started = monotonic_now();
  // Before the fork: the child may be running, and have said so, before this process goes on.
  if (slot.child >= 0) context_.mapping->child_row(slot.child).state = shmem::ChildState::Starting;
  auto ends = upgrade::Channel::pair();
  const pid_t pid = ends ? process::fork_with_blocked_signals() : -1;
  if (pid < 0) {
    log::error("cannot fork {}: {}", slot.title,
               ends ? std::strerror(errno) : ends.error().message);
    return spawn_later(slot, std::chrono::seconds(1));
  }
  slot.channel = std::move(ends->first);
  if (pid == 0) run(slot, parent, std::move(ends->second));
  slot.pid = pid;
}

void Supervisor::run(const Slot& slot, pid_t parent, upgrade::Channel channel) {
  if (!process::enter_child(&loop_, parent)) _exit(0);
  process::drop_inherited_connections();
  lone_signals_.forward();
  setproctitle("-pgweir: %s", slot.title.c_str());
  process::RoleContext context = context_;
  context.slot = slot.child;
  context.upgrade_channel = channel.release().release();
  for (auto& other : slots_) other.channel = {};
  forked_();
  if (slot.child < 0) close_all(*context.sockets);
  if (slot.role != Role::Pcp) close_all(*context.pcp_sockets);
  if (slot.role != Role::Http) close_all(*context.http_sockets);
  // No destructors of the parent's objects in a child: they would act on what the parent still
  // uses.
  _exit(slot.entry(context));
}

void Supervisor::reap() {
  int status = 0;
  pid_t pid = 0;
  // Of the own process group: external commands have theirs, and are reaped by who runs them.
  while ((pid = ::waitpid(0, &status, WNOHANG)) > 0) {
    for (auto& slot : slots_) {
      if (slot.pid == pid) ended(slot, status);
    }
  }
  look_at_end();
}

void Supervisor::ended(Slot& slot, int status) {
  const pid_t pid = slot.pid;
  slot.pid = 0;
  slot.channel = {};
  if (slot.child >= 0) {
    context_.mapping->reset_child(slot.child);
    slot.has_leases = true;
    reclaim(slot);
  } else if (slot.role == Role::Pcp) {
    context_.mapping->node_requests().reset();
  } else if (slot.role == Role::Watchdog) {
    watchdog_ended_();
  }
  if (std::exchange(slot.replaced, false) || stopping_ != StopMode::None) return;
  const auto lived =
      std::chrono::duration_cast<std::chrono::milliseconds>(monotonic_now() - slot.started);
  if (WIFSIGNALED(status)) {
    log::warning("{} (pid {}) was terminated by signal {} ({}); restarting it", slot.title, pid,
                 WTERMSIG(status), strsignal(WTERMSIG(status)));
  } else if (WEXITSTATUS(status) != 0) {
    log::warning("{} (pid {}) exited with code {}; restarting it", slot.title, pid,
                 WEXITSTATUS(status));
  }
  const auto delay = respawn_delay(slot.history, lived);
  if (delay.count() == 0) return spawn(slot);
  log::warning("{} exited immediately after its start; next attempt in {} ms", slot.title,
               delay.count());
  spawn_later(slot, delay);
}

void Supervisor::spawn_later(Slot& slot, std::chrono::milliseconds delay) {
  slot.timer.set(loop_, [this, &slot] { spawn(slot); });
  slot.timer.arm(delay);
}

// What the last process of SLOT held belongs to nobody: health finds out when the servers have
// ended it.
bool Supervisor::reclaim(Slot& slot) {
  if (!slot.has_leases) return true;
  ledger::Wakes wakes;
  if (context_.ledger->reclaim(slot.child, monotonic_milliseconds(monotonic_now()), wakes) !=
      ledger::Outcome::Done)
    return false;
  slot.has_leases = false;
  for (int i = 0; i < wakes.count; ++i) context_.child_wake(wakes.children[i]).notify();
  context_.wakes->at(process::RoleContext::kHealthWake).notify();
  return true;
}

void Supervisor::watch_ledger() {
  for (auto& slot : slots_) {
    if (slot.pid == 0) reclaim(slot);
  }
  const pid_t holder =
      context_.ledger->stuck_holder(monotonic_milliseconds(monotonic_now()), kLedgerHeldMs);
  if (holder == 0) return;
  for (auto& slot : slots_) {
    if (slot.pid != holder) continue;
    log::warning("{} (pid {}) is stuck while it holds the lock on the "
                 "shared connection counts; killing and restarting it",
                 slot.title, holder);
    ::kill(holder, SIGKILL);
  }
}

// Counts calls instead of time, so that a pause of the whole machine kills nothing.
void Supervisor::watch_beats() {
  const shmem::ServerStatus& status = context_.mapping->status();
  for (auto& slot : slots_) {
    if (slot.child >= 0 || slot.role == Role::Watchdog) continue;
    const bool health = slot.role == Role::Health;
    const std::uint64_t beat = health                      ? status.health_beat
                               : slot.role == Role::Pcp    ? status.pcp_beat
                               : slot.role == Role::Budget ? status.budget_beat
                                                           : status.http_beat;
    if (std::exchange(slot.beat, beat) != beat || slot.pid == 0 || stopping_ != StopMode::None)
      slot.silent_seconds = 0;
    if (slot.silent_seconds++ < (health ? kHealthSilence : kPcpSilence)) continue;
    log::warning("{} (pid {}) has not responded for {} s; killing and restarting it", slot.title,
                 slot.pid, std::exchange(slot.silent_seconds, 0) - 1);
    ::kill(slot.pid, SIGKILL);
  }
}

void Supervisor::signal_all(int signal) {
  for (auto& slot : slots_) {
    if (slot.pid > 0) ::kill(slot.pid, signal);
  }
}

void Supervisor::stop(StopMode mode) {
  if (mode <= stopping_) return;
  stopping_ = mode;
  const int signal = mode == StopMode::Smart  ? process::smart_stop_signal()
                     : mode == StopMode::Fast ? process::fast_stop_signal()
                                              : SIGKILL;
  for (auto& slot : slots_) {
    slot.timer.disarm();
    // Health goes on while clients do; it ends with the last child.
    if (slot.pid > 0 && (slot.child >= 0 || mode == StopMode::Immediate)) ::kill(slot.pid, signal);
  }
  if (mode == StopMode::Fast) {
    grace_.set(loop_, [this] {
      log::warning("some processes did not exit within {} s; killing them", kGrace.count());
      stop(StopMode::Immediate);
    });
    grace_.arm(kGrace);
  }
  look_at_end();
}

void Supervisor::stop_one(pid_t pid, int signal) {
  const auto slot = std::ranges::find(slots_, pid, &Slot::pid);
  if (slot == slots_.end()) return;
  log::info("{} (pid {}) received SIG{}, but the main process did not; stopping only that process",
            slot->title, pid, sigabbrev_np(signal));
  // PgBouncer's SIGINT cuts off no transaction.
  const bool smart = signal == SIGTERM || context_.config->dialect == config::Dialect::PgBouncer;
  if (slot->child < 0 || signal == SIGQUIT) {
    ::kill(pid, SIGKILL);
  } else {
    ::kill(pid, smart ? process::smart_stop_signal() : process::fast_stop_signal());
  }
}

void Supervisor::look_at_end() {
  const auto has_child = [](const Slot& slot) { return slot.child >= 0 && slot.pid > 0; };
  if (stopping_ == StopMode::None || std::ranges::any_of(slots_, has_child)) return;
  if (stopping_ == StopMode::Immediate || !last_act_) return end();
  if (!std::exchange(acted_, true)) last_act_([this] { end(); });
}

void Supervisor::end() {
  signal_all(SIGKILL);
  loop_.stop();
}

bool Supervisor::ready() const {
  const auto runs = [this](const Slot& slot) {
    return slot.child >= 0 &&
           context_.mapping->child_row(slot.child).state == shmem::ChildState::Running;
  };
  return std::ranges::count_if(slots_, runs) >= wanted_children_;
}

} // namespace weir::parent
