#include "child/session/core/client_context.h"

#include "analysis/cacheability.h"
#include "child/login/auth_policy.h"
#include "child/login/client_log.h"
#include "child/servers/credential_store.h"
#include "common/base/sqlstate.h"
#include "common/config/log_settings.h"
#include "common/shmem/mapping.h"
#include "parser/hints.h"

namespace weir::child {
namespace {

using SecretFrom = SessionSnapshot::SecretFrom;

void save_secret(SessionSnapshot& snapshot, const auth::Secret& secret,
                 const std::optional<auth::Secret>& of_file) {
  if (secret.is_token()) {
    snapshot.secret_from = SecretFrom::Token;
    return;
  }
  snapshot.client_key = secret.client_key();
  if (of_file && stored_form(*of_file) == stored_form(secret)) {
    snapshot.secret_from = SecretFrom::File;
    return;
  }
  const bool is_plain = secret.kind() == auth::Secret::Kind::Plain;
  snapshot.secret_from = is_plain ? SecretFrom::Plain : SecretFrom::Stored;
  snapshot.secret = is_plain ? secret.plain() : stored_form(secret);
}

std::optional<auth::Secret> restore_secret(SessionSnapshot& snapshot,
                                           const SessionServices& services) {
  std::optional<auth::Secret> secret;
  switch (snapshot.secret_from) {
  case SecretFrom::None: return std::nullopt;
  case SecretFrom::File: secret = services.credentials.find(snapshot.user); break;
  case SecretFrom::Token: return auth::Secret::token();
  case SecretFrom::Plain: secret = auth::Secret::from_plain(snapshot.secret); break;
  case SecretFrom::Stored: secret = auth::Secret::from_stored(snapshot.secret); break;
  }
  if (secret && !snapshot.client_key.empty())
    secret->set_client_key(std::move(snapshot.client_key));
  return secret;
}

} // namespace

std::unique_ptr<Error> ClientContext::check_memory(std::size_t bytes) const {
  if (const std::size_t before = std::exchange(checked_memory, bytes); bytes > before)
    services.host.on_state_growth(bytes - before);
  const std::int64_t limit = config().max_client_state_size;
  if (limit == 0 || std::cmp_less_equal(bytes, limit)) return nullptr;
  return std::make_unique<Error>(make_fatal(
      sqlstate::kProgramLimitExceeded, "session state exceeds max_client_state_size",
      fmt::format(
          "The session's prepared statements, portals, settings, savepoints and channels need more than {} bytes.",
          limit),
      "Close or release those that are no longer needed, or raise max_client_state_size."));
}

// Something other than a hint precedes the statement, so Pgpool-II would not see a SELECT.
bool ClientContext::has_plain_lead(std::string_view sql) const {
  const parser::Lead lead = parser::read_lead(sql);
  if (lead.length == 0 || lead.hint.kind != parser::Hint::Kind::None) return false;
  if (lb::read_cache_hint(sql) == lb::CacheHint::Force) return false;
  const bool has_comment = sql.substr(0, lead.length).find_first_of("/-") != sql.npos;
  return has_comment || !config().ignore_leading_white_space;
}

bool ClientContext::is_administrator() const {
  return child::is_administrator(services.runtime.config(), identity.user);
}

shmem::DatabaseCounts* ClientContext::statistics_row() const {
  const process::RoleContext& process = services.runtime.context();
  return process.mapping->databases(process.slot).row_of(identity.database);
}

log::Context ClientContext::log_context() const {
  log::Context context = log_context_of(identity);
  if (overrides.config() != nullptr) {
    context.min_level = config::log_level(config());
    context.verbosity = config::log_verbosity(config());
  }
  return context;
}

void ClientContext::save(SessionSnapshot& snapshot) const {
  snapshot.user = identity.user;
  snapshot.database = identity.database;
  snapshot.application_name = identity.application_name;
  snapshot.peer = identity.peer;
  snapshot.peer_port = identity.peer_port;
  snapshot.serial = identity.serial;
  snapshot.server_database = identity.key.database;
  snapshot.server_user = identity.key.user;
  snapshot.fixed = identity.key.fixed;
  snapshot.connected_epoch = connected_epoch;
  snapshot.cancel_pid = cancel_key.pid;
  snapshot.cancel_secret = cancel_key.secret;
  snapshot.pool_mode = pool_mode;
  snapshot.check_deferred = check_deferred;
  snapshot.on_standby_port = on_standby_port;
  snapshot.standby_only = standby_only;
  if (secret) save_secret(snapshot, *secret, services.credentials.find(identity.user));
}

void ClientContext::save_whole_secret(SessionSnapshot& snapshot) const {
  if (secret) save_secret(snapshot, *secret, std::nullopt);
}

void ClientContext::restore_identity(SessionSnapshot& snapshot) {
  identity.user = std::move(snapshot.user);
  identity.database = std::move(snapshot.database);
  identity.application_name = std::move(snapshot.application_name);
  identity.peer = std::move(snapshot.peer);
  identity.peer_port = snapshot.peer_port;
  identity.serial = snapshot.serial;
  identity.key.database = std::move(snapshot.server_database);
  identity.key.user = std::move(snapshot.server_user);
  identity.key.fixed = std::move(snapshot.fixed);
  connected_epoch = snapshot.connected_epoch;
  cancel_key = {snapshot.cancel_pid, snapshot.cancel_secret};
}

void ClientContext::restore(SessionSnapshot& snapshot) {
  secret = restore_secret(snapshot, services);
  restore_identity(snapshot);
  pool_mode = snapshot.pool_mode;
  check_deferred = snapshot.check_deferred;
  on_standby_port = snapshot.on_standby_port;
  standby_only = snapshot.standby_only;
  login = &services.logins.entry(identity.key.target());
  servers = login->servers;
  traffic.resume(statistics_row());
  if (snapshot.pair) services.logins.merge(*login, *snapshot.pair, snapshot.told);
}

} // namespace weir::child
