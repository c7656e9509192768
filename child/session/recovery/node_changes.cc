#include "child/session/recovery/node_changes.h"

#include "child/routing/standby_nodes.h"
#include "common/base/sqlstate.h"
#include "common/base/utf8.h"

namespace weir::child {

const Backend* NodeChanges::busy_on(int node) const {
  const Backend* backend = core_.connections.at(node);
  if (backend == nullptr || client_.identity.is_replication())
    return nullptr; // streaming never ends
  if (backend == abandoned_anchor() && !core_.connections.is_busy(*backend)) return nullptr;
  return backend->status != 'I' || core_.is_in_use(*backend) ? backend : nullptr;
}

std::string NodeChanges::describe(const Backend& backend) const {
  const ClientIdentity& client = client_.identity;
  const char* state =
      core_.transaction.idle() ? "holding an advisory lock" : "idle in a transaction";
  if (core_.phase != ClientState::Idle) state = "running a statement";
  const std::string port = client.is_local() ? "" : fmt::format(":{}", client.peer_port);
  return valid_utf8(
      fmt::format("user \"{:.30}\" in database \"{:.30}\" from {}{} (server process {}, {})",
                  client.user, client.database, client.peer, port, backend.pid, state));
}

bool NodeChanges::is_pinned_to(int node) const {
  const Backend* primary = core_.connections.primary();
  return primary != nullptr && primary->node() == node && !effects_.pins().survives_reconnect();
}

const Backend* NodeChanges::switchover_blocker() const {
  if (core_.connections.empty() || !client_.servers->replicates()) return nullptr;
  const bool has_primary = client_.nodes().primary >= 0;
  Backend* backend = core_.connections.find([&](Backend& one) {
    const bool is_source =
        has_primary ? client_.is_primary(one) : client_.node(one.node()).fenced();
    return is_source && busy_on(one.node()) != nullptr;
  });
  if (backend == nullptr) return nullptr;
  // Without a primary another member runs the switchover, and it ends all connections but its own.
  backend->finishes_read = has_primary && only_reads(*backend);
  return backend->finishes_read ? nullptr : backend;
}

// Nothing that was sent can write, and the session does not need the connection afterwards. An open
// transaction does not qualify even if it is READ ONLY, because its next message may begin another.
bool NodeChanges::only_reads(const Backend& backend) const {
  const bool ends_by_itself = &backend == core_.connections.active() &&
                              !core_.connections.is_busy(backend) && core_.transaction.idle() &&
                              !core_.exchange.replies().unsynced();
  if (!ends_by_itself || !effects_.pins().survives_reconnect() || writes_.has_known_write())
    return false;
  if (!core_.exchange.may_write()) return true;
  // The first use of a name runs on the primary, and the name may have been looked up since.
  const auto is_plain = [this](const Exchange::Running& one) {
    return one.facts != nullptr && core_.parsing.resolve(one.facts).plain.has_value();
  };
  return !core_.exchange.completed_any() && std::ranges::all_of(core_.exchange.running(), is_plain);
}

bool NodeChanges::drop_former_standby() {
  Backend* backend = core_.connections.primary();
  if (backend == nullptr || !backend->alive()) return false;
  const int node = backend->node();
  const bool promoted = is_promoted(client_.nodes(), {node, backend->parameters.standby() == false,
                                                      client_.route().client.standby_fallback});
  // A pinned session keeps a drained or detached node, as it would keep the primary.
  const bool is_dispensable = !core_.is_in_use(*backend) && effects_.idle();
  if (!promoted && (client_.services.cluster.keeps_connections(node) || !is_dispensable))
    return false;
  // The server would go on with what it has received.
  if (!core_.exchange.idle()) client_.services.detached_cancels.start(*backend);
  backend->give_up(make_error(sqlstate::kConnectionFailure,
                              fmt::format("node {} is no longer available as a standby", node)),
                   CloseCause::NodeChanged);
  return true;
}

// Until the primary is replaced, nothing else could serve its transactions. A read has the
// standbys.
bool NodeChanges::awaits_thaw(const Backend& backend) const {
  const shmem::NodeView& nodes = client_.nodes();
  const bool is_being_replaced =
      nodes.primary >= 0 || nodes.successor.node >= 0 || nodes.at(backend.node()).detached();
  const bool can_run_elsewhere = &backend == core_.connections.active() &&
                                 core_.exchange.retains() && core_.attempt.is_balanced();
  if (!client_.is_writable(backend) || is_being_replaced || can_run_elsewhere) return false;
  const config::Config& config = client_.config();
  return client_.now_ms() - nodes.primary_lost_at_ms <
         std::min<std::int64_t>(config.internal_query_timeout, config.transaction_outage_timeout);
}

bool NodeChanges::was_fenced_meanwhile(const Backend& backend) const {
  const int node = backend.node();
  const bool is_frozen = client_.nodes().has(node) && client_.node(node).frozen;
  if (!is_frozen || !client_.services.cluster.is_outdated()) return false;
  const auto newest = std::make_unique<shmem::NodeView>();
  if (!client_.services.runtime.context().mapping->node_table().read(*newest)) return true;
  return !newest->has(node) || newest->at(node).detached();
}

bool NodeChanges::drop_failed() {
  if (client_.standby_only && drop_former_standby()) return true;
  const shmem::NodeView& nodes = client_.nodes();
  if (Backend* primary = nodes.held ? nullptr : core_.connections.at(nodes.primary))
    primary->finishes_read = false; // the switchover was canceled
  // A frozen server never closes its connections, and a commit on a former primary would be lost.
  const auto frozen = [&](Backend& one) {
    return one.node() < nodes.count && client_.node(one.node()).frozen && !awaits_thaw(one);
  };
  const auto demoted = [&](Backend& one) {
    // The target of a switchover is writable a moment before the node table calls it the primary.
    // A READ ONLY transaction that begins there in that moment counts as being on a primary.
    const bool began_on_successor = one.node() == nodes.successor.node &&
                                    core_.state.block_modes().read_only == parser::Tristate::Yes;
    const bool may_be_target = nodes.held && one.node() == core_.transaction.node() &&
                               (core_.transaction.on_standby() || began_on_successor);
    if (one.finishes_read || may_be_target) return false;
    // That of an idle session goes like any that has moved, after the session's state was examined.
    if (one.standing() == Standing::Superseded)
      return core_.is_in_use(one) || core_.phase != ClientState::Idle;
    return nodes.primary >= 0 && !client_.is_primary(one) && one.parameters.standby() == false &&
           client_.services.cluster.knows_roles();
  };
  Backend* lost = core_.connections.find(
      [&](Backend& one) { return one.alive() && (frozen(one) || demoted(one)); });
  if (lost == nullptr) return false;
  const char* why = frozen(*lost) ? "stopped responding" : "is no longer the primary";
  if (lost->standing() == Standing::Superseded) why = "now leads to another primary";
  lost->give_up(make_error(sqlstate::kConnectionFailure, fmt::format("{} {}", lost->name(), why)),
                CloseCause::NodeChanged);
  return true;
}

void NodeChanges::drop_moved(bool keep_primary) {
  const auto goes = [&](Backend& one) {
    return is_outdated(one) && !(keep_primary && client_.is_home(one));
  };
  while (Backend* moved = core_.connections.find(goes)) {
    const char* change =
        moved->standing() == Standing::Current ? "has changed" : "now leads to another server";
    moved->give_up(make_error(sqlstate::kConnectionFailure,
                              fmt::format("the address of {} {}", moved->name(), change)),
                   CloseCause::NodeChanged);
  }
}

bool NodeChanges::has_moved_primary() const {
  const auto is_due = [this](Backend& one) { return is_outdated(one) && client_.is_home(one); };
  return core_.connections.find(is_due) != nullptr;
}

Backend* NodeChanges::promoted_standby() const {
  const Transaction& transaction = core_.transaction;
  const bool can_move =
      transaction.can_move() && transaction.status() == 'T' && !transaction.ties().any();
  if (!can_move || !core_.exchange.at_sync_point()) return nullptr;
  Backend* backend = core_.connections.at(transaction.node());
  return client_.is_primary(*backend) || client_.is_writable(*backend) ? backend : nullptr;
}

Backend* NodeChanges::unusable_standby() const {
  if (client_.nodes().primary < 0) return nullptr;
  return core_.connections.find([this](Backend& one) {
    const bool is_standby = !client_.is_primary(one) && !client_.is_home(one);
    return is_standby && !client_.services.cluster.keeps_connections(one.node()) &&
           !core_.is_in_use(one);
  });
}

} // namespace weir::child
