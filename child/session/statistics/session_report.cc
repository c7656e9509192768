#include "child/session/statistics/session_report.h"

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
  row.in_use = phase_ != ClientState::Closing;
  row.status = core_.transaction.status();
  row.state = static_cast<std::uint8_t>(shared_phase(phase_));
  row.peer_port = identity.peer_port;
  row.connected_at = core_.client.connected_epoch;
  row.database.assign(identity.database);
  row.user.assign(identity.user);
  row.peer.assign(identity.peer);
  core_.client.services.rows.publish_session(slot, row);
}

void SessionReport::publish_phase(int slot) const {
  core_.client.services.rows.publish_phase(slot, core_.transaction.status(),
                                           static_cast<std::uint8_t>(shared_phase(phase_)));
}

std::int64_t SessionReport::waited_us() const {
  if (phase_ < ClientState::AwaitBackend) return 0;
  // Each look at the standbys' positions starts the wait again.
  if (core_.attempt.awaits_replay())
    return monotonic_microseconds(monotonic_now()) - core_.attempt.arrived_at_us();
  return microseconds_since(core_.client.traffic.wait_since());
}

std::string_view SessionReport::held_for() const {
  if (core_.connections.empty()) return {};
  if (phase_ == ClientState::InExchange ||
      (phase_ == ClientState::Preparing && !effects_.needs_probe()))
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
  if (phase_ == ClientState::Sharing) facts.state = admin::SocketState::Active;
  if (phase_ >= ClientState::AwaitBackend) facts.state = admin::SocketState::Waiting;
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

} // namespace weir::child
