// Holds the virtual address on this machine for as long as its owner allows it to be renewed
// (parameters delegate_ip and following).
//
// Whoever takes it over waits kOutlives after that right has ended: so long may the kernel of a
// holder keep it that was frozen or killed. Nothing here waits for a command.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "common/base/clock.h"
#include "common/base/io/event.h"
#include "common/base/spaced_reports.h"
#include "common/base/unique_fd.h"
#include "common/command/command.h"
#include "watchdog/carried_watchdog.h"
#include "watchdog/vip/vip_commands.h"

namespace weir::watchdog {

class Vip {
public:
  static constexpr Milliseconds kOutlives{2500};

  // CHANGED, if given, is called when the address has come or gone. If ESTATE has the address, it
  // is held from the start.
  Vip(EventLoop& loop, VipSettings settings, std::function<void()> changed = {},
      Estate* estate = nullptr);
  // Does not wait either: what is still held then goes with its lease, or by its guard.
  ~Vip();
  Vip(const Vip&) = delete;
  Vip& operator=(const Vip&) = delete;

  // It may be renewed until then. It expires by itself unless this is called again.
  void hold(Monotonic until);
  // DONE is called once it is given up, never before this returns. May not be called while DONE of
  // another release is due.
  void release(std::function<void()> done = {});
  // This machine has the address, or a custom if_up_cmd has succeeded. An elastic IP, for example,
  // is on no local interface.
  bool held() const { return held_; }
  bool is_on_interface() const { return held_ && evidence_ == Evidence::OnInterface; }
  // It has tried in vain several times in a row, and not long ago: better if another leads.
  bool is_unable() const;

  // For an upgrade: it is neither being set nor removed.
  bool is_settled() const { return state_ == State::Holding ? held_ : !holder_.running(); }
  // Requires is_settled(). Nothing may be called afterwards.
  void bequeath(Estate& estate);

private:
  enum class State : std::uint8_t { Free, Holding, Leaving };

  void remove_stale();
  void adopt(Estate& estate);
  void on_line(std::string_view line);
  void begin();
  void look();
  void renew();
  void announce();
  void leave();
  void ended(const command::Outcome& outcome);
  void gone();
  void complain(const std::string& problem);
  bool write(const std::string& line);
  void set_held(bool held);

  EventLoop& loop_;
  const VipSettings settings_;
  const std::function<void()> changed_;
  State state_ = State::Free;
  bool held_ = false;
  // What shows that the address is ours.
  enum class Evidence : std::uint8_t { None, CommandSucceeded, OnInterface };
  Evidence evidence_ = Evidence::None;
  Monotonic until_{};
  Monotonic left_{};
  bool renewal_due_ = false; // it was put off for lack of a right
  VipCommands commands_;
  UniqueFd pipe_;    // to the holder
  int unread_ = 0;   // renewals in a row for which it had not read the one before
  int failures_ = 0; // since it was last held
  Monotonic failed_at_{};
  int announced_ = 0;
  std::string said_; // by a command: the last line
  command::Command holder_;
  command::Command announcer_;
  Timer renewal_{loop_, [this] { state_ == State::Free ? begin() : renew(); }};
  Timer look_{loop_, [this] { look(); }};
  Timer announcement_{loop_, [this] { announce(); }};
  Timer too_long_{loop_, [this] { holder_.stop(); }};
  std::function<void()> released_;
  SpacedReports complaints_{std::chrono::seconds(30)};
};

// Why this machine could not take the VIP, as far as that shows without trying. Otherwise empty.
std::string vip_obstacle(const VipSettings& settings);
} // namespace weir::watchdog
