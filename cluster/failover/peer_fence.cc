#include "cluster/failover/peer_fence.h"

#include "cluster/scripts/command_log.h"
#include "common/base/log.h"
#include "common/base/sqlstate.h"
#include "common/command/placeholders.h"

namespace weir::cluster {

void PeerFence::run(const config::Config& config, int peer, std::function<void(Status)> done) {
  const auto finish = [this, done = std::move(done)](const std::string& problem) {
    const Status status =
        problem.empty() ? Status{}
                        : fail(make_error(sqlstate::kInternalError, "wd_fence_command " + problem));
    loop_.defer([done, status] { done(status); });
  };
  if (command_.running()) return finish("is still running");
  auto line = command::expand(config.wd_fence_command,
                              {{'d', std::to_string(peer)},
                               {'h', config.pgweirs.at(static_cast<std::size_t>(peer)).hostname}});
  if (!line) return finish("cannot be run: " + line.error().message);
  log::warning("member {} and the primary are both unreachable: running wd_fence_command", peer);
  command::Order order;
  order.line = *std::move(line);
  order.limit = std::chrono::seconds(config.failover_command_timeout);
  order.on_line = into_log("wd_fence_command");
  command_.run(std::move(order),
               [finish](const command::Outcome& outcome) { finish(outcome.problem); });
}

} // namespace weir::cluster
