// The old program's parent in an upgrade: it takes the command, lets the new program check the
// configuration, brings the clients to rest, and executes that program. Until then a failure
// changes nothing. Takeover does the rest.
#pragma once

#include "common/base/io/event.h"
#include "upgrade/host.h"
#include "upgrade/relay_roster.h"

namespace weir::upgrade {

class Upgrader {
public:
  Upgrader(EventLoop& loop, const process::RoleContext& context, Host& host,
           const RelayRoster& relays)
      : loop_(loop), context_(context), host_(host), relays_(relays) {}
  // From now on the command finds this instance.
  void listen();
  // For a forked process.
  void close_descriptors();

private:
  enum class Step : std::uint8_t { Idle, Asked, Checking, Holding };

  void accept();
  void enter(Step step, Milliseconds limit);
  void poll();
  void read_request();
  void start_check();
  void read_check();
  void hold();
  std::optional<Generation> describe(Generation::Purpose purpose);
  void give_up(std::string_view why);

  EventLoop& loop_;
  const process::RoleContext& context_;
  Host& host_;
  const RelayRoster& relays_;
  UniqueFd listener_;
  FdEvent on_command_;
  Timer poll_{loop_, [this] { poll(); }};

  // Of the current attempt.
  Step step_ = Step::Idle;
  Monotonic since_{};
  Monotonic deadline_{};
  Channel command_;
  bool is_from_root_ = false;
  UniqueFd program_;
  std::uint64_t config_generation_ = 0;
  pid_t checker_pid_ = 0;
  Channel checker_;
  std::string checked_inputs_;
  RollCall roll_call_;
};

} // namespace weir::upgrade
