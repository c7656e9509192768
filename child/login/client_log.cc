#include "child/login/client_log.h"

#include "child/protocol/pgbouncer_errors.h"

namespace weir::child {

log::Context log_context_of(const ClientIdentity& client) {
  log::Context context;
  context.client = client.peer;
  context.database = client.database;
  context.user = client.user;
  context.application = client.application_name;
  context.port = client.peer_port;
  context.id = client.serial;
  return context;
}

void log_login_attempt(const Runtime& runtime, const ClientIdentity& client,
                       const TlsSession* tls) {
  if (!runtime.config().log_connections || !runtime.pgbouncer_log()) return;
  std::string_view replication = client.key.replication;
  if (replication != "database") replication = client.is_replication() ? "yes" : "no";
  log::print(log::Level::Log, log_context_of(client),
             "login attempt: db={} user={} tls={} replication={}", client.database, client.user,
             tls != nullptr ? tls->description() : "no", replication);
}

void log_client_accepted(const Runtime& runtime, const log::Context& client) {
  if (runtime.config().log_connections && !runtime.pgbouncer_log())
    log::print(log::Level::Log, client, "connection received: host={} port={}", client.client,
               client.port);
}

void log_client_error(const Runtime& runtime, const log::Context& client, const Error& error) {
  if (!runtime.config().log_pooler_errors) return;
  if (!runtime.pgbouncer_log())
    return log::print(log::Level::Log, client, "client is disconnected: {}", error.one_line());
  log::print(log::Level::Warning, client, "pooler error: {}", error.one_line());
}

void log_client_closed(const Runtime& runtime, const log::Context& client, std::string_view reason,
                       std::int64_t seconds, bool logged_in) {
  if (!runtime.config().log_disconnections) return;
  if (runtime.pgbouncer_log()) {
    // A load balancer's port check sends no startup packet.
    if (!client.user.empty())
      log::print(log::Level::Log, client, "closing because: {} (age={}s)",
                 pgbouncer_close_reason(reason), seconds);
  } else if (logged_in) {
    log::print(log::Level::Log, client, "disconnection: user={} database={} host={} port={}: {}",
               client.user, client.database, client.client, client.port, reason);
  }
}

} // namespace weir::child
