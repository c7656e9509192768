#include "cluster/peer_commands.h"

namespace weir::cluster {

void PeerCommands::send(const shmem::NodeRequest& request, Answer answer) {
  const auto ticket = board_.to_peers.ask(request);
  if (!ticket) return answer(shmem::refusal("too many commands wait for other members: try again"));
  sent_.emplace_back(*ticket, std::move(answer));
  watchdog_.notify();
}

void PeerCommands::look() {
  std::erase_if(sent_, [this](const auto& one) {
    const auto outcome = board_.to_peers.outcome(one.first);
    if (outcome) one.second(*outcome);
    return outcome.has_value();
  });
}

void PeerCommands::abandon() {
  look();
  for (const auto& [ticket, answer] : std::exchange(sent_, {}))
    answer(shmem::refusal("the watchdog process has ended, so the outcome is unknown"));
  board_.to_peers.reset();
  board_.from_peers.reset();
}

} // namespace weir::cluster
