#include "cluster/nodes/node_upkeep.h"

#include "cluster/nodes/node_decision.h"
#include "common/base/log.h"
#include "common/config/topology.h"

namespace weir::cluster {

RivalArbiter::Policy NodeUpkeep::rival_policy(const ChangeState& change) const {
  using enum RivalArbiter::Policy;
  if (change.runs_command() || !cluster_.coordinator->leads()) return Ignore;
  if (cluster_.coordinator->has_members()) return Detach;
  return cluster_.config().detach_false_primary ? KeepIfFollowed : AdoptIfComplete;
}

void NodeUpkeep::update(const ChangeState& change) {
  if (cluster_.nodes.awaits_positions()) cluster_.check_all();
  rivals_.look(rival_policy(change));
  const shmem::NodeView& view = cluster_.view();
  const config::Config& config = cluster_.config();
  const std::vector<shmem::Observation> seen = cluster_.nodes.observations();
  heed_patroni(seen);
  const bool decides = cluster_.coordinator->leads() && !change.runs_command();
  if (decides && config.detach_false_primary && !config::follows_patroni(config)) {
    for (const int id : false_primaries(view, seen))
      cluster_.nodes.fence(id, "detach_false_primary");
  }
  awaits_check_ = false;
  for (int id = 0; id < view.count; ++id) {
    const bool chosen =
        change.is_free() && was_chosen_outside(view, id, change.primary.number(), seen);
    if (rejoins(id, seen) || chosen) cluster_.nodes.release(id);
    if (view.at(id).status != shmem::NodeStatus::Up) continue;
    reopen(id);
    check_alter_system(id, seen.at(static_cast<std::size_t>(id)).replication);
  }
  const NodeProposal open =
      decides && change.is_free() ? cluster_.coordinator->open_change() : NodeProposal{};
  if (is_abandoned(open, seen)) {
    log::warning("the watchdog leader was lost while it was replacing node "
                 "{0} with node {1}; node {0} stays the primary",
                 open.other, open.node);
    cluster_.nodes.release(open.other);
  }
  cluster_.publish();
  marker_.update(decides, seen);
  const bool is_in_charge = (cluster_.coordinator->leads() || cluster_.coordinator->alone()) &&
                            !cluster_.managed_by_patroni();
  const bool is_paused = cluster_.failover_mode() == shmem::FailoverMode::Paused;
  rejoins_.update(is_in_charge && !is_paused && change.step == ChangeStep::Idle, seen);
}

// A check from before a fence must not lift it. Another member may have seen the node writable
// while this one's latest check still shows a standby that streams. The leader's own fences come
// from its own checks, so only the other members need a new one.
bool NodeUpkeep::rejoins(int id, const std::vector<shmem::Observation>& seen) {
  const bool is_follower = cluster_.coordinator->has_members() && !cluster_.coordinator->leads();
  const bool is_fenced = is_follower && cluster_.view().at(id).fenced();
  if (!is_fenced) {
    fenced_at_ms_.erase(id);
  } else if (fenced_at_ms_.try_emplace(id, monotonic_milliseconds(monotonic_now())).second) {
    cluster_.check_all();
  }
  if (!may_rejoin(cluster_.view(), id, seen)) return false;
  const bool is_current =
      !is_fenced || seen.at(static_cast<std::size_t>(id)).asked_at_ms >= fenced_at_ms_.at(id);
  awaits_check_ = awaits_check_ || !is_current;
  return is_current;
}

// No fence may keep Patroni's leader out, because pcp_promote_node is refused.
void NodeUpkeep::heed_patroni(const std::vector<shmem::Observation>& seen) {
  admit_patroni_leader(seen);
  for (std::size_t id = 0; id < seen.size(); ++id) {
    const shmem::Observation& server = seen[id];
    if (!server.replication.has_patroni) continue;
    cluster_.note_patroni();
    const auto is_as_new = [&](const shmem::Observation& other) {
      return other.in_recovery == 0 && other.timeline >= server.timeline;
    };
    const bool writable = server.belief == shmem::Belief::Up && server.in_recovery == 0;
    if (writable && std::ranges::count_if(seen, is_as_new) == 1)
      cluster_.nodes.release(static_cast<int>(id));
  }
}

// A replica that was promoted by mistake leaves a later timeline behind. While a server is writable
// on such a timeline, it may instead be the API that is behind.
void NodeUpkeep::admit_patroni_leader(const std::vector<shmem::Observation>& seen) {
  const PatroniOrders& orders = cluster_.nodes.patroni();
  if (orders.api != PatroniOrders::Api::Answers || !cluster_.view().has(orders.leader)) return;
  const shmem::Observation& leader = seen.at(NodeId(orders.leader).index());
  const auto is_writable = [](const shmem::Observation& one) {
    return one.belief == shmem::Belief::Up && one.in_recovery == 0;
  };
  const auto is_newer = [&](const shmem::Observation& other) {
    return is_writable(other) && other.timeline > leader.timeline;
  };
  if (!is_writable(leader) || std::ranges::any_of(seen, is_newer)) return;
  cluster_.nodes.release(orders.leader);
  if (cluster_.view().at(orders.leader).overtaken()) cluster_.nodes.admit(orders.leader);
}

bool NodeUpkeep::promotes_by_sql() const {
  return config::promotes_standbys(cluster_.config()) && !cluster_.managed_by_patroni();
}

void NodeUpkeep::check_alter_system(int id, const shmem::ReplicationFacts& server) {
  const bool is_off = server.has_settings() && !server.allows_alter_system;
  if (is_off && promotes_by_sql() && unalterable_.insert(id).second)
    log::warning("node {} has allow_alter_system = off: pgweir cannot point it to a new primary "
                 "after a failover, or switch over from it; set allow_alter_system = on there",
                 id);
}

// An interrupted switchover leaves the primary read-only, by a setting that is in effect and no
// longer in its file (switchover_servers.h). If the file has it, the reload changes nothing.
void NodeUpkeep::reopen(int id) {
  static constexpr Milliseconds kLimit{10000};
  const ServerLogin login = cluster_.login(id);
  const std::string whom = fmt::format("{}:{} {}", login.address, login.port, login.user);
  Reopening& reopening = reopenings_[id];
  if (std::exchange(reopening.whom, whom) == whom) return;
  reopening.query = std::make_unique<ServerQuery>(cluster_.host.loop, login);
  ServerQuery& query = *reopening.query;
  const auto on_reloaded = [&query, id](const Result<SqlRows>& rows) {
    query.close();
    if (!rows)
      log::warning("node {} may reject writes until you run SELECT pg_reload_conf() there: {}", id,
                   rows.error().one_line());
  };
  query.ask("SELECT reset_val FROM pg_catalog.pg_settings "
            "WHERE name = 'default_transaction_read_only' AND NOT pg_catalog.pg_is_in_recovery()",
            kLimit, [this, id, on_reloaded, &query](const Result<SqlRows>& rows) {
              if (!rows && promotes_by_sql())
                log::warning("if the primary is lost, pgweir cannot promote node {}: {}", id,
                             rows.error().one_line());
              if (first_row_text(rows) != "on") return query.close();
              log::info("node {} has default_transaction_read_only = on, possibly left by "
                        "an interrupted switchover; reloading its configuration",
                        id);
              query.ask("SELECT pg_catalog.pg_reload_conf()", kLimit, on_reloaded);
            });
}

// An earlier leader was lost in the middle of `open`, and no server has changed its role.
bool NodeUpkeep::is_abandoned(const NodeProposal& open,
                              const std::vector<shmem::Observation>& seen) {
  constexpr Milliseconds kReopening{500};
  if (!is_unchanged(cluster_.view(), seen, open.node, open.other)) {
    abandoned_since_.reset();
    return false;
  }
  if (!abandoned_since_) {
    abandoned_since_ = monotonic_now();
    reopenings_.erase(open.other);
    reopen(open.other);
  }
  return seen.at(static_cast<std::size_t>(open.node)).asked_at_ms >=
         monotonic_milliseconds(*abandoned_since_ + kReopening);
}

void NodeUpkeep::fail_back(int recovering) {
  if (!cluster_.config().auto_failback || !cluster_.coordinator->leads()) return;
  const std::chrono::seconds interval(cluster_.config().auto_failback_interval);
  const std::vector<shmem::Observation> seen = cluster_.nodes.observations();
  const Monotonic now = monotonic_now();
  for (std::size_t index = 0; index < seen.size(); ++index) {
    const int id = static_cast<int>(index);
    std::optional<Monotonic>& last = failed_back_at_.at(index);
    const bool streams = seen[index].streams || seen[index].replication_state.view() == "streaming";
    const bool due = !last || now - *last >= interval;
    if (id == recovering || !due || !may_fail_back(cluster_.view(), id, streams)) continue;
    last = now;
    cluster_.nodes.set_admin(id, shmem::NodeAdmin::Ready, "auto_failback");
  }
}

} // namespace weir::cluster
