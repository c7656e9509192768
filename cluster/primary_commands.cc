#include "cluster/primary_commands.h"

#include <fmt/format.h>
#include <unistd.h>

#include "cluster/node_decision.h"
#include "common/base/log.h"

namespace weir::cluster {

using shmem::NodeAction;
using shmem::refusal;

PrimaryCommands::PrimaryCommands(EventLoop& loop, shmem::Mapping& mapping, NodeTableWriter& nodes,
                                 Failover& failover, Consent& consent, PeerCommands& peers,
                                 Switchover::Owner owner)
    : loop_(loop), nodes_(nodes), failover_(failover), consent_(consent), peers_(peers),
      owner_(std::move(owner)), switchover_(loop, mapping, nodes, owner_) {}

void PrimaryCommands::run(shmem::NodeRequest request, std::shared_ptr<const config::Config> config,
                          Answer answer) {
  if (!consent_.may_lead() && !consent_.alone() && consent_.has_quorum())
    return peers_.send(request, std::move(answer));
  Running command{request, std::move(config), std::move(answer)};
  if (const std::string why = prepare(command); !why.empty()) {
    log::info("node {}: {} was refused: {}", request.node, enum_name(request.action), why);
    return command.answer(refusal(why));
  }
  running_ = std::move(command);
  failover_.stand_still(true);
  failover_.guard().check(running_->lost,
                          [this](const std::string& objection) { checked(objection); });
}

std::string PrimaryCommands::prepare(Running& command) const {
  const shmem::NodeView& view = nodes_.view();
  shmem::NodeRequest& request = command.request;
  if (active() || !failover_.idle()) return "another change of the primary is under way";
  if (!security::knows_roles(*command.config)) return "sr_check_user is not set";
  if (consent_.alone() && view.primary >= 0) return "the other member of the pair is absent";
  if (consent_.alone() && request.action != NodeAction::ForcePromoteStandby)
    return fmt::format(
        "the other member of the pair is absent and may still use the old primary. If "
        "the primary is down, make sure that member is off and run PROMOTE NODE {} FORCE",
        request.node);
  if (!consent_.alone() && !consent_.may_lead()) return "etcd has no quorum";
  if (request.action == NodeAction::Detach || request.action == NodeAction::DetachGracefully) {
    const Result<int> successor = failover_.successor();
    if (!successor) return successor.error().message;
    request.action = NodeAction::PromoteAndSwitchover;
    request.node = *successor;
    return decide(view, request, true, getpid()).reason;
  }
  if (request.action == NodeAction::PromoteAndSwitchover) return {};
  command.lost = lost_primary(view, failover_.last_primary());
  return command.lost >= 0 ? "" : "no primary is down: see SHOW POOL_NODES";
}

void PrimaryCommands::checked(const std::string& objection) {
  const shmem::NodeRequest& request = running_->request;
  if (failover_.managed_by_patroni())
    return finish(refusal("Patroni manages the servers: change the primary with patronictl"));
  // The nodes may have changed during the check.
  if (const NodeDecision now = decide(nodes_.view(), request, true, getpid()); !now.accepted)
    return finish(refusal(now.reason));
  const bool planned = request.action == NodeAction::PromoteAndSwitchover;
  if (request.action == NodeAction::PromoteStandby && !objection.empty())
    return finish(refusal(objection + ". FORCE overrides this check"));
  const auto agreed = [this, planned](const Status& status) {
    if (!status) return finish(refusal(status.error().message));
    planned ? switch_over() : promote();
  };
  if (!consent_.used() || (consent_.alone() && request.action == NodeAction::ForcePromoteStandby))
    return agreed({});
  if (!planned) return consent_.promote(request.node, running_->lost, agreed);
  // By then no other member writes to the old primary.
  const std::chrono::seconds limit(request.timeout > 0 ? request.timeout
                                                       : running_->config->switchover_timeout);
  consent_.begin_switch(request.node, nodes_.view().primary, limit, agreed);
}

void PrimaryCommands::switch_over() {
  switchover_.begin(running_->request, *running_->config,
                    [this](const shmem::NodeOutcome& outcome) {
                      consent_.end_switch();
                      finish(outcome, outcome.accepted ? running_->request.node : -1);
                    });
}

void PrimaryCommands::promote() {
  constexpr std::chrono::seconds kSeenWithin{10};
  const int node = running_->request.node;
  log::warning("trying to promote node {} in place of node {}, as asked by {}", node,
               running_->lost, running_->request.asked_by.view());
  nodes_.fence(running_->lost, running_->request.asked_by.view());
  owner_.publish();
  promotion_ = std::make_unique<Promotion>(
      loop_, owner_.login(node), std::chrono::seconds(running_->config->promote_timeout),
      [this, node, kSeenWithin](const Status& status) {
        if (status) {
          running_->deadline = monotonic_now() + kSeenWithin;
          owner_.look_at(node);
          return look();
        }
        if (!promotion_->begun()) nodes_.release(running_->lost);
        finish(refusal(
            fmt::format("node {} could not be promoted: {}", node, status.error().one_line())));
      });
}

void PrimaryCommands::look() {
  switchover_.look();
  if (!running_ || running_->deadline == Monotonic{}) return;
  const int node = running_->request.node;
  if (nodes_.view().primary == node) return finish({true, {}}, node);
  if (monotonic_now() >= running_->deadline)
    finish(
        refusal(fmt::format("node {} was promoted, but is not in use: see SHOW POOL_NODES", node)));
}

void PrimaryCommands::finish(const shmem::NodeOutcome& outcome, int primary) {
  const Running ended = *std::exchange(running_, std::nullopt);
  failover_.stand_still(false);
  if (primary >= 0) failover_.let_follow(primary);
  ended.answer(outcome);
}

} // namespace weir::cluster
