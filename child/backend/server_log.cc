#include "child/backend/server_log.h"

#include "child/runtime/socket_end.h"
#include "common/base/log.h"

namespace weir::child {
namespace {

log::Context server_context(const Backend& backend) {
  const ServerAddress& server = backend.server;
  log::Context context;
  context.client = server.address.empty() ? server.host : server.address;
  context.database = backend.key().database;
  context.user = backend.key().user;
  context.side = 'S';
  context.port = server.port;
  context.id = backend.serial;
  return context;
}

// Empty for a Unix socket.
std::string local_end(int fd) {
  const SocketEnd end = socket_end(fd, ::getsockname);
  if (end.address.empty()) return {};
  return end.family == AF_INET6 ? fmt::format(" (from [{}]:{})", end.address, end.port)
                                : fmt::format(" (from {}:{})", end.address, end.port);
}

} // namespace

void log_server_opened(const Runtime& runtime, const Backend& backend) {
  if (!runtime.pgbouncer_log() || !runtime.config().log_connections) return;
  log::print(log::Level::Log, server_context(backend), "new connection to server{}",
             local_end(backend.fd()));
  if (backend.tls() != nullptr)
    log::print(log::Level::Log, server_context(backend), "SSL established: {}",
               backend.tls()->description());
}

std::string_view log_server_failure(const Runtime& runtime, const Backend& backend,
                                    const LoginFailure& failure) {
  using enum LoginFailure::Kind;
  const Error& error = failure.error;
  if (runtime.pgbouncer_log() && failure.kind != NeedPassword)
    log::print(log::Level::Warning, server_context(backend), "server login failed: {} {}",
               severity_text(error.severity), error.message);
  if (error.from_server && !backend.key().replication.empty()) return "login failed";
  if (failure.kind == Timeout) return "connect timeout";
  if (failure.kind == Unreachable && !backend.server.address.empty()) return "connect failed";
  return error.message;
}

void log_server_closed(const Runtime& runtime, const Backend& backend, std::string_view reason) {
  if (!runtime.pgbouncer_log() || !runtime.config().log_disconnections) return;
  const auto age = std::chrono::floor<std::chrono::seconds>(monotonic_now() - backend.connected_at);
  log::print(log::Level::Log, server_context(backend), "closing because: {} (age={}s)", reason,
             age.count());
}

} // namespace weir::child
