#include "child/session/statistics/session_report.h"

#include "child/protocol/statement_identity.h"

namespace weir::child {
namespace {

shmem::ClientPhase shared_phase(ClientState state) {
  using enum shmem::ClientPhase;
  switch (state) {
  case ClientState::Startup: return Startup;
  case ClientState::Idle: return Idle;
  case ClientState::InExchange:
  case ClientState::Sharing: return InExchange;
  case ClientState::Preparing: return Preparing;
  case ClientState::Closing: return Closing;
  case ClientState::AwaitFill:
  case ClientState::AwaitBackend: return AwaitBackend;
  default: return AwaitPrimary;
  }
}

std::int64_t microseconds_since(Monotonic start) {
  return monotonic_microseconds(monotonic_now()) - monotonic_microseconds(start);
}

} // namespace

void SessionReport::publish(int slot) const {
  const ClientIdentity& identity = core_.client.identity;
  shmem::SessionRow row;
  row.slot = slot;
  row.in_use = core_.phase != ClientState::Closing;
  row.status = core_.transaction.status();
  row.state = static_cast<std::uint8_t>(shared_phase(core_.phase));
  row.peer_port = identity.peer_port;
  row.connected_at = core_.client.connected_epoch;
  row.database.assign(identity.database);
  row.user.assign(identity.user);
  row.peer.assign(identity.peer);
  core_.client.services.rows.publish_session(slot, row);
}

void SessionReport::publish_phase(int slot) const {
  core_.client.services.rows.publish_phase(slot, core_.transaction.status(),
                                           static_cast<std::uint8_t>(shared_phase(core_.phase)));
}

std::int64_t SessionReport::waited_us() const {
  if (!core_.waits()) return 0;
  // Each look at the standbys' positions starts the wait again.
  if (core_.attempt.awaits_replay())
    return monotonic_microseconds(monotonic_now()) - core_.attempt.arrived_at_us();
  return microseconds_since(core_.client.traffic.wait_since());
}

std::string_view SessionReport::held_for() const {
  if (core_.connections.empty()) return {};
  if (core_.phase == ClientState::InExchange ||
      (core_.phase == ClientState::Preparing && !effects_.needs_probe()))
    return "a query is running";
  if (core_.client.identity.is_replication()) return "a replication connection";
  if (!core_.transaction.idle()) return admin::pin_text(Pin::Transaction);
  if (!core_.client.shares_connections() && effects_.pins().survives_reconnect())
    return "pool_mode is session";
  const Pin pin = effects_.pin(core_.names.has_unrepeatable());
  return pin != Pin::None ? admin::pin_text(pin) : "the connection is being released";
}

admin::SocketFacts SessionReport::facts() const {
  const ClientIdentity& identity = core_.client.identity;
  admin::SocketFacts facts;
  facts.database = identity.database;
  facts.user = identity.user;
  facts.replication = "none";
  if (identity.is_replication())
    facts.replication = identity.key.replication == "database" ? "logical" : "physical";
  facts.state = core_.connections.empty() ? admin::SocketState::Idle : admin::SocketState::Active;
  if (core_.phase == ClientState::Sharing) facts.state = admin::SocketState::Active;
  if (core_.waits()) facts.state = admin::SocketState::Waiting;
  facts.connected_at = core_.client.connected_epoch;
  facts.requested_at = epoch_seconds(
      wall_now() - std::chrono::microseconds(microseconds_since(core_.timers.active_at())));
  facts.wait_us = waited_us();
  facts.application_name = identity.application_name.substr(0, 63);
  facts.prepared_statements = static_cast<std::int32_t>(core_.names.size());
  facts.id = static_cast<std::int32_t>(core_.client.cancel_key.pid);
  facts.serial = identity.serial;
  facts.held_for = held_for();
  if (!core_.connections.empty())
    facts.held_us = microseconds_since(core_.client.traffic.held_since());
  return facts;
}

bool SessionReport::has_unsent_batch() const {
  return core_.exchange.idle() && core_.reader.has_batch() && core_.phase > ClientState::InExchange;
}

// Nothing between statements.
std::optional<FactsPtr> SessionReport::current_facts() const {
  if (has_unsent_batch()) return main_facts(core_.reader.batch());
  std::optional<FactsPtr> first;
  std::optional<FactsPtr> working;
  meter_.each_running([&](const FactsPtr& facts) {
    if (!first) first = facts;
    if (!working && does_work(facts)) working = facts;
  });
  return working ? working : first;
}

// Null between statements.
const parser::Digest* SessionReport::current_digest() const {
  static const parser::Digest lost_commit = parser::describe_as("COMMIT");
  if (core_.phase == ClientState::AwaitCommit) return &lost_commit;
  const std::optional<FactsPtr> facts = current_facts();
  return facts ? &digest_of(*facts) : nullptr;
}

// A split transaction can wait on the primary for a read that is to run on a standby.
std::optional<std::int32_t> SessionReport::lock_holder(const admin::Activity& now) const {
  const LockQueues& locks = core_.client.services.backends.lock_queues();
  for (const auto& backend : core_.connections.all()) {
    if (const auto holder = locks.holder(backend->node(), backend->pid)) return holder;
  }
  const BackendGroup* group = core_.client.group(core_.client.nodes().primary);
  const bool is_held_back = now.wait_reason == "pool_share" && group != nullptr &&
                            locks.would_wait(*group, {.fingerprint = now.fingerprint,
                                                      .facts = current_statement().get()});
  return is_held_back ? locks.holder(group->key.node, 0) : std::nullopt;
}

bool SessionReport::has_statement(std::uint64_t fingerprint) const {
  const auto matches = [=](const FactsPtr& facts) {
    return digest_of(facts).fingerprint == fingerprint;
  };
  if (has_unsent_batch()) {
    return core_.reader.batch().any([&](const BatchItem& item) {
      return metered_facts(item) != nullptr && matches(metered_facts(item));
    });
  }
  bool found = false;
  meter_.each_running([&](const FactsPtr& facts) { found |= matches(facts); });
  return found;
}

std::string_view SessionReport::wait_reason(std::uint64_t fingerprint) const {
  switch (core_.phase) {
  case ClientState::AwaitBackend: break;
  case ClientState::AwaitPrimary: return "primary";
  case ClientState::AwaitListener: return "listener";
  case ClientState::AwaitSignal: return "signal";
  case ClientState::AwaitCatalog: return "catalog";
  case ClientState::AwaitFill: return "cache_fill";
  case ClientState::AwaitReplay: return "replay";
  case ClientState::AwaitCommit: return "commit_outcome";
  case ClientState::AwaitServerCheck: return "server_check";
  default: return {};
  }
  if (core_.client.services.control.state().paused(core_.client.identity.database)) return "paused";
  // A transaction waits for its anchor before it has a node.
  const int chosen = core_.attempt.node();
  const BackendGroup* group =
      core_.client.group(chosen >= 0 ? chosen : core_.client.nodes().primary);
  return group != nullptr && group->deferred.contains(fingerprint) ? "pool_share" : "connection";
}

admin::Activity SessionReport::activity() const {
  constexpr std::size_t kLongestText = 200; // all rows of a child must fit its report
  admin::Activity now;
  if (core_.client.login == nullptr) return now;
  const parser::Digest* digest = current_digest();
  if (digest == nullptr && core_.transaction.idle()) return now;
  now.age_us = microseconds_since(core_.timers.query_since().value_or(core_.timers.active_at()));
  if (digest == nullptr) {
    now.state = "idle in transaction";
    now.node = core_.transaction.node();
  } else {
    now.fingerprint = digest->fingerprint;
    now.statement = digest->text.substr(0, kLongestText);
    now.wait_reason = wait_reason(now.fingerprint);
    now.state = now.wait_reason.empty() ? "active" : "waiting";
    now.node = core_.exchange.idle() ? core_.attempt.node() : core_.connections.active()->node();
    now.blocked_by = lock_holder(now).value_or(-1);
  }
  if (const Backend* backend = core_.connections.at(now.node)) now.server_pid = backend->pid;
  return now;
}

const Backend* SessionReport::linked() const {
  return core_.connections.active() != nullptr || core_.connections.empty()
             ? core_.connections.active()
             : core_.connections.all().front().get();
}

} // namespace weir::child
