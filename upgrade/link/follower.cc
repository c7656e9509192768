#include "upgrade/link/follower.h"

namespace weir::upgrade {

Follower::Follower(EventLoop& loop, int channel, Process& process)
    : parent_(UniqueFd(channel)), process_(process) {
  if (!parent_.ended()) readable_.watch_read(loop, channel, [this] { receive(); });
}

void Follower::receive() {
  std::optional<Packet> order = parent_.receive();
  if (parent_.ended()) readable_.disarm();
  if (!order) return;
  if (order->word == Word::Resume) return process_.resume();
  if (order->word != Word::Hold) return process_.obey(*std::move(order));
  Report report = process_.hold();
  report.round = order->as<Report>().value_or(Report{}).round;
  parent_.send(Word::Report, encoded(report));
}

} // namespace weir::upgrade
