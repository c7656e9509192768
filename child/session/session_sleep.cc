// Idle sessions become snapshots and sessions again: see client_session.h and session_snapshot.h.
#include <memory>
#include <utility>

#include "child/backend/cancel.h"
#include "child/console/console_client.h"
#include "child/login/client_login.h"
#include "child/notify/shared_listening.h"
#include "child/session/client_session.h"
#include "common/auth/verifier.h"
#include "common/base/check.h"
#include "common/config/config.h"
#include "common/config/effective.h"
#include "common/shmem/mapping.h"

namespace weir::child {
namespace {

using SecretFrom = SessionSnapshot::SecretFrom;

std::string text_of(const auth::Secret& secret) {
  switch (secret.kind()) {
  case auth::Secret::Kind::Md5: return secret.md5_hash();
  case auth::Secret::Kind::Scram: return auth::format_scram_verifier(secret.scram());
  case auth::Secret::Kind::Plain: break;
  }
  return secret.plain();
}

void save_secret(SessionSnapshot& snapshot, const auth::Secret& secret,
                 const std::optional<auth::Secret>& of_file) {
  snapshot.client_key = secret.client_key();
  if (of_file && of_file->kind() == secret.kind() && text_of(*of_file) == text_of(secret)) {
    snapshot.secret_from = SecretFrom::File;
    return;
  }
  snapshot.secret_from =
      secret.kind() == auth::Secret::Kind::Plain ? SecretFrom::Plain : SecretFrom::Stored;
  snapshot.secret = text_of(secret);
}

std::optional<auth::Secret> restore_secret(SessionSnapshot& snapshot,
                                           const SessionServices& services) {
  std::optional<auth::Secret> secret;
  switch (snapshot.secret_from) {
  case SecretFrom::None: return std::nullopt;
  case SecretFrom::File: secret = services.credentials.find(snapshot.user); break;
  case SecretFrom::Plain: secret = auth::Secret::from_plain(snapshot.secret); break;
  case SecretFrom::Stored: secret = auth::Secret::from_stored(snapshot.secret); break;
  }
  if (secret && !snapshot.client_key.empty())
    secret->set_client_key(std::move(snapshot.client_key));
  return secret;
}

bool can_be_saved(const StatementNames& names) {
  if (!names.nothing_pending()) return false;
  for (const auto& [name, statement] : names.known()) {
    if (statement->by_sql || statement->parse_message.empty()) return false;
  }
  return true;
}

} // namespace

// Nothing is under way, no server connection is the session's, and nothing of it is known to this
// process alone.
bool ClientSession::can_sleep() const {
  const bool idle = state_ == ClientState::Idle && status_ == 'I' && set_.empty() &&
                    abandoned_.empty() && held_ == HeldBlock::None;
  if (!idle || identity_.is_replication() || info_ == nullptr || login_ != nullptr ||
      console_ != nullptr)
    return false;
  if (internal_ != nullptr || acquiring_ || cancel_ != nullptr || pump_scheduled_ ||
      read_scheduled_ || pumping_)
    return false;
  if (!tracker_.idle() || tracker_.unsynced() || tracker_.skipping() || server_left_ > 0 ||
      !hold_.empty())
    return false;
  if (listening_ != nullptr) return false;
  if (!in_.empty() || input_ended_ || stream_left_ > 0 || stream_.pending() > 0 ||
      stream_.broken() || stream_.has_buffered_input() || !stream_.reading())
    return false;
  if (batch_.retained || long_text_ != nullptr || !local_portals_.empty() || local_failed_ ||
      block_answer_.skip || skips_input_)
    return false;
  if (settings_.config() != nullptr || startup_in_doubt_ || sql_prepared_ || names_in_doubt_ ||
      !unreplayable().empty())
    return false;
  if (routing_.open_cursor || !unverified_.empty() || !unverified_now_.empty() || routing_.pinned ||
      !written_.none())
    return false;
  return can_be_saved(names_);
}

std::optional<std::string> ClientSession::snapshot(For whom) const {
  SessionSnapshot snapshot;
  auto state = state_of_session_.saved();
  if (!state) return std::nullopt;
  snapshot.state = std::move(*state);
  snapshot.user = identity_.user;
  snapshot.database = identity_.database;
  snapshot.application_name = identity_.application_name;
  snapshot.peer = identity_.peer;
  snapshot.peer_port = identity_.peer_port;
  snapshot.server_database = identity_.key.database;
  snapshot.server_user = identity_.key.user;
  snapshot.fixed = identity_.key.fixed;
  snapshot.connected_epoch = connected_epoch_;
  snapshot.cancel_pid = cancel_key_.pid;
  snapshot.cancel_secret = cancel_key_.secret;
  snapshot.number = whom == For::ThisProcess ? number_ : 0;
  snapshot.pool_mode = pool_mode_;
  if (secret_) save_secret(snapshot, *secret_, services_.credentials.find(identity_.user));
  snapshot.told = told_;
  for (const auto& [name, statement] : names_.known()) {
    snapshot.statements.push_back({name, statement->parse_message, statement->under,
                                   statement->generation, statement->settings, statement->shape});
  }
  snapshot.generation = generation_;
  snapshot.reader_node = reader_node_;
  snapshot.redirect_unit = redirect_unit_;
  snapshot.unusual_isolation = routing_.unusual_isolation;
  snapshot.serializable_default = routing_.serializable_default;
  snapshot.transactions_kept = routing_.transactions_kept;
  snapshot.reads_kept = routing_.reads_kept;
  snapshot.asks_sequences = asks_sequences_;
  if (whom == For::Another) snapshot.pair = facts_of_pair(*info_);
  std::string bytes;
  encode_snapshot(bytes, snapshot);
  return bytes;
}

Transport ClientSession::leave() {
  WEIR_CHECK(set_.empty());
  services_.waiters.remove(*this);
  return stream_.release();
}

ClientSession::ClientSession(const SessionServices& services, int slot, Transport transport,
                             SessionSnapshot snapshot, Monotonic active_at)
    : services_(services), slot_(slot),
      stream_(services.runtime.loop(), std::move(transport), *this),
      state_(ClientState::Idle), cancel_key_{snapshot.cancel_pid, snapshot.cancel_secret},
      connected_epoch_(snapshot.connected_epoch), active_at_(active_at),
      number_(snapshot.number != 0 ? snapshot.number : services.host.next_session_number()),
      pool_mode_(snapshot.pool_mode) {
  secret_ = restore_secret(snapshot, services);
  identity_.user = std::move(snapshot.user);
  identity_.database = std::move(snapshot.database);
  identity_.application_name = std::move(snapshot.application_name);
  identity_.peer = std::move(snapshot.peer);
  identity_.peer_port = snapshot.peer_port;
  identity_.key.database = std::move(snapshot.server_database);
  identity_.key.user = std::move(snapshot.server_user);
  identity_.key.fixed = std::move(snapshot.fixed);
  LoginInfo& info = services.logins.entry(identity_.key.target());
  info_ = &info;
  traffic_.resume(services.runtime.context()
                      .mapping->databases(services.runtime.context().slot)
                      .row_of(identity_.database));
  state_of_session_.restore_saved(std::move(snapshot.state));
  told_ = std::move(snapshot.told);
  if (snapshot.pair) services.logins.merge(info, *snapshot.pair, told_);
  // else as nodes_changed() has it
  if (active_at >= services.cluster.nodes_grown_at()) reader_node_ = snapshot.reader_node;
  reader_since_ = services.runtime.loop().now();
  redirect_unit_ = snapshot.redirect_unit;
  routing_.database = identity_.database;
  routing_.unusual_isolation = snapshot.unusual_isolation;
  routing_.serializable_default = snapshot.serializable_default;
  routing_.transactions_kept = snapshot.transactions_kept;
  routing_.reads_kept = snapshot.reads_kept;
  asks_sequences_ = snapshot.asks_sequences;
  refresh_routing();
  for (SessionSnapshot::Statement& kept : snapshot.statements) {
    auto statement = std::make_shared<PreparedStatement>();
    statement->name = std::move(kept.name);
    statement->parse_message = std::move(kept.parse_message);
    statement->facts = facts_of(statement->text());
    statement->under = kept.under;
    statement->generation = kept.generation;
    statement->shape = kept.shape;
    statement->primary_pattern =
        services.runtime.policy().matches_primary_pattern(statement->text());
    statement->settings = std::move(kept.settings);
    if (!statement->name.empty() && renames())
      statement->shared =
          share(as_bytes(statement->parse_message), statement->text(), statement->settings);
    names_.define(std::move(statement));
  }
  generation_ = snapshot.generation;
  expect_times();
}

void ClientSession::wake() {
  on_readable();
}

} // namespace weir::child
