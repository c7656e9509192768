#include "cluster/patroni/patroni_watch.h"

#include <utility>

#include "common/base/log.h"
#include "common/config/topology.h"

namespace weir::cluster {
namespace {

constexpr Milliseconds kPatroniPeriod{1000};
constexpr Milliseconds kUrgentPatroniPeriod{200};

int node_of_member(const PatroniMember& member, const PatroniWatch::NodeOf& node_of) {
  return member.server ? node_of(*member.server) : -1;
}

} // namespace

void PatroniWatch::configure(const config::Config& config, const security::PatroniTls& tls,
                             const config::Discovered& discovered) {
  Result<PatroniAccess> access = patroni_access(config, tls); // the loader has accepted it
  if (!access || !config::follows_patroni(config)) {
    api_.reset();
    next_poll_.disarm();
    last_.reset();
    leader_.reset();
    return problem_.clear();
  }
  if (api_ != nullptr && api_->access() == *access) return;
  api_ = std::make_unique<PatroniApi>(loop_, *std::move(access));
  api_->set_members(discovered);
  next_poll_.arm(Milliseconds::zero());
}

void PatroniWatch::set_urgent(bool is_urgent) {
  const bool begins = is_urgent && !is_urgent_;
  is_urgent_ = is_urgent;
  if (begins && next_poll_.armed()) next_poll_.arm(Milliseconds::zero());
}

void PatroniWatch::poll() {
  api_->request([this](Result<PatroniCluster> reply) { on_reply(std::move(reply)); });
}

void PatroniWatch::on_reply(Result<PatroniCluster> reply) {
  next_poll_.arm(is_urgent_ ? kUrgentPatroniPeriod : kPatroniPeriod);
  const bool had_problem = !std::exchange(problem_, reply ? "" : reply.error().message).empty();
  if (!reply && !had_problem)
    log::warning("Patroni's API gives no valid reply, so pgweir keeps its last view: {}", problem_);
  if (reply && had_problem) log::warning("Patroni's API answers again");
  if (reply) {
    log_changes(*reply);
    if (reply->leader() != nullptr) leader_ = *reply->leader();
    std::vector<std::string> api_urls;
    for (const PatroniMember& member : reply->members) api_urls.push_back(member.api_url);
    api_->set_members(api_urls);
    last_ = *std::move(reply);
  }
  on_outcome_();
}

void PatroniWatch::log_changes(const PatroniCluster& now) const {
  const PatroniMember* leader = now.leader();
  if (leader != nullptr && (!leader_ || leader_->name != leader->name))
    log::info("Patroni's leader is {}", leader->name);
  if (now.paused != (last_ && last_->paused))
    log::info("Patroni {} its maintenance mode", now.paused ? "is in" : "has left");
}

PatroniOrders PatroniWatch::orders(const NodeOf& node_of) const {
  using enum PatroniOrders::Api;
  if (api_ == nullptr) return {};
  if (!last_) return {.api = problem_.empty() ? Awaited : Silent};
  PatroniOrders orders{.api = problem_.empty() ? Answers : Silent, .paused = last_->paused};
  if (leader_) {
    orders.leader_name = leader_->name;
    orders.leader = node_of_member(*leader_, node_of);
  }
  for (const PatroniMember& member : last_->members) {
    const int node = node_of_member(member, node_of);
    if (node < 0) continue;
    if (node != orders.leader) orders.replicas.insert(node);
    if (member.no_load_balance) orders.no_load_balance.insert(node);
  }
  return orders;
}

shmem::PatroniStatus PatroniWatch::status(const NodeOf& node_of) const {
  shmem::PatroniStatus status;
  status.is_followed = api_ != nullptr;
  status.problem.assign(problem_);
  if (!last_) return status;
  status.paused = last_->paused;
  for (const PatroniMember& member : last_->members) {
    shmem::PatroniStatus::Member& row = status.rows.at(status.count++);
    row.name.assign(member.name);
    row.role.assign(member.role);
    row.state.assign(member.state);
    row.node = node_of_member(member, node_of);
    row.no_load_balance = member.no_load_balance;
  }
  return status;
}

} // namespace weir::cluster
