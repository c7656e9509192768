// The console's HANDOVER, on the member that holds the VIP: waits until its clients are closed,
// steps aside, and replies when another member has set the address.
#pragma once

#include <optional>

#include "watchdog/agreement/command_relay.h"
#include "watchdog/agreement/participant.h"

namespace weir::watchdog {

class Handover {
public:
  explicit Handover(Participant& participant) : participant_(participant) {}

  // `grace` applies unless the command has a timeout.
  void begin(const PeerCommand& command, Milliseconds grace, CommandRelay::Reply reply);
  // While a handover runs, how long open transactions may take.
  std::optional<Milliseconds> grace() const;
  // `drained`: no client is connected to the VIP on this machine.
  void update(bool drained, Monotonic now);

private:
  struct Running {
    int successor;
    Milliseconds grace;
    CommandRelay::Reply reply;
    std::optional<Monotonic> stepped_aside{};
  };
  std::string obstacle(int successor) const;
  void finish(bool accepted, const std::string& text);

  Participant& participant_;
  std::optional<Running> running_;
};

} // namespace weir::watchdog
