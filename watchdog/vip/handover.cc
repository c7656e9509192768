#include "watchdog/vip/handover.h"

#include <fmt/format.h>

#include "common/base/log.h"
#include "watchdog/agreement/member_checks.h"

namespace weir::watchdog {
namespace {

// Longer than the operator's commands for both sides may take.
constexpr std::chrono::seconds kSuccessorPatience{30};

} // namespace

std::string Handover::obstacle(int successor) const {
  if (participant_.has_lost_quorum()) return "etcd has no quorum";
  return handover_obstacle(participant_.cluster(), participant_.settings().self, successor);
}

void Handover::begin(const PeerCommand& command, Milliseconds grace, CommandRelay::Reply reply) {
  const int successor = command.node;
  if (running_ || participant_.yields()) return reply(false, "a handover is already running");
  if (successor == participant_.settings().self)
    return reply(true, fmt::format("member {} already holds the virtual IP", successor));
  if (const std::string why = obstacle(successor); !why.empty()) return reply(false, why);
  if (command.timeout > 0) grace = std::chrono::seconds(command.timeout);
  log::info("watchdog: HANDOVER requested by {}", command.who);
  running_ = Running{successor, grace, std::move(reply)};
}

std::optional<Milliseconds> Handover::grace() const {
  return running_ ? std::optional(running_->grace) : std::nullopt;
}

void Handover::update(bool drained, Monotonic now) {
  if (!running_) return;
  const int holder = vip_holder(participant_.cluster());
  if (holder >= 0 && holder != participant_.settings().self) {
    const bool is_wanted = running_->successor < 0 || holder == running_->successor;
    return finish(is_wanted, fmt::format("member {} holds the virtual IP{}", holder,
                                         is_wanted ? "" : ", and not the member that was named"));
  }
  // This member must be able to take the address back at once.
  if (const std::string why = obstacle(running_->successor); !why.empty())
    return finish(false, (running_->stepped_aside
                              ? "the virtual IP was released, and any member may take it: "
                              : "the handover is canceled: ") +
                             why);
  if (running_->stepped_aside) {
    if (now - *running_->stepped_aside >= kSuccessorPatience)
      finish(false, "no other member has taken the virtual IP: see their logs");
  } else if (drained) {
    running_->stepped_aside = now;
    participant_.step_aside(running_->successor);
  }
}

void Handover::finish(bool accepted, const std::string& text) {
  log::print(accepted ? log::Level::Log : log::Level::Warning, {}, "watchdog: HANDOVER: {}", text);
  participant_.stand_again();
  if (const auto ended = std::exchange(running_, std::nullopt)) ended->reply(accepted, text);
}

} // namespace weir::watchdog
