#include "child/login/client_login.h"

#include <fmt/format.h>

#include <algorithm>
#include <cctype>

#include "child/admin/console_view.h"
#include "child/login/client_log.h"
#include "child/login/failure_cause.h"
#include "child/login/startup_request.h"
#include "child/runtime/drain_schedule.h"
#include "child/runtime/shared_rows.h"
#include "common/base/byte_reader.h"
#include "common/base/log.h"
#include "common/base/sqlstate.h"
#include "common/config/config.h"
#include "common/config/effective.h"
#include "common/process/descriptors.h"
#include "common/security/proxy_networks.h"
#include "common/shmem/mapping.h"
#include "common/wire/encode.h"
#include "common/wire/frame.h"
#include "common/wire/proxy_header.h"

namespace weir::child {
namespace {

// A load balancer's header would otherwise be reported as a startup packet of an invalid length.
Error startup_violation(Bytes bytes, const Error& error, const ClientIdentity& client) {
  if (wire::parse_proxy_header(bytes).kind == wire::ProxyHeader::Kind::Missing) return error;
  return make_fatal(
      sqlstate::kProtocolViolation,
      fmt::format("unexpected PROXY protocol header from {}", client.peer), {},
      "Only the load balancers in proxy_protocol_networks may send one, and only once.");
}

} // namespace

ClientLogin::ClientLogin(const LoginServices& services, ClientConnection& session,
                         ClientIdentity& identity, Done done)
    : services_(services), session_(session), done_(std::move(done)),
      pending_(services.pending_logins.add(session, services.runtime.loop().now())),
      identity_(identity) {
  deadline_.set(services.runtime.loop(), [this] {
    if (awaits_server() && services_.runtime.pgbouncer_errors())
      return fail(make_fatal(sqlstate::kCannotConnectNow, "client_login_timeout (server down)"));
    fail(make_fatal(sqlstate::kQueryCanceled, "canceling authentication due to timeout", {},
                    fmt::format("authentication_timeout is {} s.",
                                services_.runtime.config().authentication_timeout)));
  });
  if (services.runtime.config().authentication_timeout > 0)
    deadline_.arm(std::chrono::seconds(services.runtime.config().authentication_timeout));
  if (security::sends_proxy_header(services.runtime.config(), identity.peer))
    preamble_.emplace(services.runtime.loop(), session, identity);
}

void ClientLogin::abandon() {
  guard_.cancel();
  leave_pending();
  if (preamble_) preamble_->abandon();
  if (authenticator_) authenticator_->abandon();
  phase_ = Phase::Over;
  deadline_.disarm();
  if (completion_) completion_->abandon();
}

void ClientLogin::fail(Error error) {
  if (phase_ == Phase::Over) return;
  session_.fail(std::move(error)); // calls abandon()
}

void ClientLogin::count_refusal(const Error& error) const {
  // A port check that stays connected has not tried to log in.
  const bool lacks_startup_packet = phase_ == Phase::Startup && identity_.user.empty();
  const bool is_dropped = error.sqlstate == sqlstate::kQueryCanceled ||
                          error.sqlstate == sqlstate::kTooManyConnections ||
                          error.sqlstate == sqlstate::kAdminShutdown;
  if (lacks_startup_packet && is_dropped) return;
  const RefusedLogin login{
      .sqlstate = error.sqlstate,
      .lacks_required_tls = services_.runtime.security().client_tls.required() && offers_tls(),
      .database_disabled = services_.control.state().of(identity_.database).disabled,
      .awaited_server = awaits_server()};
  count_failed_login(services_.runtime, failure_cause(login));
}

void ClientLogin::leave_pending() {
  if (pending_) services_.pending_logins.remove(*std::exchange(pending_, std::nullopt));
}

std::size_t ClientLogin::input_limit() const {
  if (preamble_ && preamble_->pending()) return wire::kMaxProxyHeader;
  return std::max(wire::kMaxStartupPacket, authenticator_ ? authenticator_->expected_size() : 0);
}

std::size_t ClientLogin::take(Bytes bytes) {
  if (bytes.empty()) return 0;
  if (pending_) PendingLogins::on_input(*pending_);
  if (phase_ == Phase::Startup) return take_startup(bytes);
  return phase_ == Phase::Authentication ? take_password(bytes) : 0;
}

bool ClientLogin::offers_tls() const {
  return services_.runtime.security().client_tls.enabled() && !identity_.is_local() &&
         session_.stream().tls() == nullptr;
}

void ClientLogin::answer_encryption_request(bool for_tls, bool more_input) {
  if (more_input) {
    // What was sent ahead of the answer could be taken for encrypted later on.
    return fail(make_fatal(
        sqlstate::kProtocolViolation, "received unencrypted data after a request for encryption",
        "This could be either a client-software bug or evidence of an attempted man-in-the-middle attack."));
  }
  if (++requests_ > 2 || session_.stream().tls() != nullptr)
    return fail(
        make_fatal(sqlstate::kProtocolViolation, "too many SSL or GSSAPI encryption requests"));
  if (!for_tls || !offers_tls()) return session_.write("N");
  session_.write("S");
  session_.stream().start_tls(
      TlsSession::accept(services_.runtime.security().client_tls.context, false));
}

std::size_t ClientLogin::take_startup(Bytes bytes) {
  if (preamble_ && preamble_->pending()) {
    const std::size_t taken = preamble_->take(bytes);
    if (taken > 0 || preamble_->pending()) return taken;
  }
  constexpr std::byte kTlsHandshakeRecord{0x16};
  if (bytes.front() == kTlsHandshakeRecord && requests_ == 0 && offers_tls()) {
    session_.stream().start_tls(
        TlsSession::accept(services_.runtime.security().client_tls.context, true), bytes);
    return bytes.size();
  }
  const wire::StartupResult result = wire::parse_startup(bytes);
  switch (result.kind) {
  case wire::StartupResult::Kind::NeedMore: return 0;
  case wire::StartupResult::Kind::Violation:
    // node-postgres sends Terminate if it gives up before its startup packet, and dies of an error.
    if (as_text(bytes).starts_with(std::string_view("X\0\0\0", 4))) {
      phase_ = Phase::Over;
      session_.end("the client ended the session before its login");
      return bytes.size();
    }
    fail(startup_violation(bytes, result.error, identity_));
    return bytes.size();
  case wire::StartupResult::Kind::SslRequest:
  case wire::StartupResult::Kind::GssRequest:
    answer_encryption_request(result.kind == wire::StartupResult::Kind::SslRequest,
                              bytes.size() > result.size);
    return bytes.size();
  case wire::StartupResult::Kind::CancelRequest:
    phase_ = Phase::Over;
    if (result.cancel.key.size() == 4) {
      ByteReader key(result.cancel.key);

      services_.host.route_cancel({static_cast<std::uint32_t>(result.cancel.pid), key.u32()},
                                  guard_.wrap([this] { session_.end("cancel request"); }));
    } else {
      session_.end("cancel request");
    }
    return bytes.size();
  case wire::StartupResult::Kind::Startup: on_startup(result.startup); return result.size;
  }
  return 0;
}

void ClientLogin::on_startup(const wire::StartupMessage& startup) {
  if (startup.minor > wire::kNewestMinorVersion || !startup.unknown_options.empty()) {
    std::string out;
    wire::encode_negotiate_protocol_version(out, std::min(startup.minor, wire::kNewestMinorVersion),
                                            startup.unknown_options);
    session_.write(out);
  }
  if (const Status read = read_parameters(startup); !read) return fail(read.error());
  if (auto error = admission_error()) return fail(std::move(*error));
  if (identity_.is_replication() && admin::is_console(identity_.database))
    return fail(make_fatal(sqlstate::kFeatureNotSupported,
                           "the admin console does not accept replication connections"));
  phase_ = Phase::Authentication;
  authenticator_.emplace(services_, session_.stream(), identity_,
                         [this](Result<LoginResult> result) { authenticated(std::move(result)); });
  // A client may send its password without waiting for the request.
  authenticator_->start([this] { session_.resume_input(); });
}

std::size_t ClientLogin::take_password(Bytes bytes) {
  const std::size_t limit = authenticator_->expected_size();
  const wire::FrameHeader header = wire::peek_frame(wire::Direction::FromClient, bytes);
  if (limit == 0 || header.status == wire::FrameStatus::NeedMore) return 0;
  if (header.status == wire::FrameStatus::Ok && header.tag == 'X') {
    session_.end("the client disconnected at the password request");
    return bytes.size();
  }
  if (header.status != wire::FrameStatus::Ok || header.tag != 'p' || header.total() > limit) {
    fail(make_fatal(sqlstate::kProtocolViolation, "expected password response"));
    return bytes.size();
  }
  if (header.total() > bytes.size()) return 0;
  authenticator_->take(bytes.subspan(5, header.total() - 5));
  return header.total();
}

void ClientLogin::authenticated(Result<LoginResult> result) {
  if (!result) return fail(std::move(result.error()));
  leave_pending();
  if (auto error = admission_error()) return fail(std::move(*error));
  if (result->console != ConsoleAccess::None) return finish(std::move(*result));
  result->startup = std::move(parameters_);
  phase_ = Phase::Server;
  completion_.emplace(services_, identity_, std::move(*result), [this](Result<LoginResult> done) {
    done ? finish(std::move(*done)) : fail(std::move(done.error()));
  });
  completion_->start();
}

Status ClientLogin::read_parameters(const wire::StartupMessage& startup) {
  const config::Config& config = services_.runtime.config();
  std::string options;
  Result<StartupRequest> request = read_startup_request(without_ignored(startup, config, options),
                                                        services_.runtime.security().passwords);
  if (!request) return weir::fail(request.error());
  identity_.key = std::move(request->key);
  identity_.user = identity_.key.user;
  identity_.database = identity_.key.database;
  if (!admin::is_console(identity_.database))
    identity_.key.user = config::pool_user(config, identity_.database, identity_.user);
  identity_.application_name = std::move(request->application_name);
  parameters_ = std::move(request->settings);
  if (config.application_name_add_host && !identity_.is_replication()) add_host_to_name();
  // A pooler's console runs no SQL, so the parameters cannot be set afterwards.
  const config::SectionSettings* entry = config::database_settings(config, identity_.database);
  if (entry != nullptr && entry->dbname && admin::is_console(*entry->dbname) &&
      !identity_.is_replication())
    std::ranges::move(std::exchange(parameters_, {}), std::back_inserter(identity_.key.fixed));
  limit_wait();
  log_login_attempt(services_.runtime, identity_, session_.stream().tls());
  return {};
}

bool ClientLogin::awaits_server() const {
  return phase_ == Phase::Server || (authenticator_ && authenticator_->awaits_server());
}

// In PgBouncer, query_timeout also ends a login that waits for a server.
void ClientLogin::limit_wait() {
  if (!services_.runtime.modes().pgbouncer.query_timeout_ends_logins) return;
  const std::chrono::seconds limit(
      services_.runtime.route(identity_.database, identity_.key.user)->pool.query_timeout);
  if (limit.count() == 0) return;
  wait_limit_.set(services_.runtime.loop(), [this] {
    if (phase_ != Phase::Over && awaits_server())
      fail(make_fatal(sqlstate::kQueryCanceled, "query_timeout"));
  });
  wait_limit_.arm(limit);
}

void ClientLogin::add_host_to_name() {
  std::string& name = identity_.application_name;
  const std::string& peer = identity_.peer;
  const std::string host = identity_.is_local()          ? "unix"
                           : peer.find(':') != peer.npos ? '[' + peer + ']'
                                                         : peer;
  name = fmt::format("{} - {}:{}", name.empty() ? "app" : name, host,
                     identity_.is_local() ? services_.runtime.config().port : identity_.peer_port);
  std::erase_if(parameters_, [](const auto& one) { return one.first == "application_name"; });
  parameters_.emplace_back("application_name", name);
}

// max_client_conn and reserved_connections, over all children; nobody while pgweir stops.
std::optional<Error> ClientLogin::admission_error() const {
  // The TCP port is closed by then, so such a client connected in time.
  const shmem::PoolerAction shutdown = services_.control.state().shutdown;
  const DrainSchedule drain(services_.runtime.config(), services_.control.state(),
                            services_.runtime.loop().now());
  const bool shuts_down = shutdown == shmem::PoolerAction::WaitForServers ||
                          drain.closes_clients() ||
                          (shutdown != shmem::PoolerAction::None && identity_.is_local());
  if (services_.runtime.stopping() || (shuts_down && !admin::is_console(identity_.database))) {
    return make_fatal(sqlstate::kCannotConnectNow, "pgweir is shutting down");
  }
  const process::RoleContext& context = services_.runtime.context();
  const shmem::ChildRow& row = services_.rows.own_row();
  if (row.clients - row.unauthenticated + (pending_ ? 1 : 0) >
      context.client_capacity +
          (admin::is_console(identity_.database) ? process::kSpareClients / 2 : 0)) {
    context.mapping->status().lacked_descriptors_at_ms =
        monotonic_milliseconds(services_.runtime.loop().now());
    return make_fatal(
        sqlstate::kTooManyConnections, "Sorry, too many clients already",
        fmt::format("The limit of open files allows {} clients in each child process.",
                    context.client_capacity),
        "Raise the hard limit (ulimit -Hn, LimitNOFILE) and restart pgweir.");
  }
  const auto& config = services_.runtime.config();
  const std::int64_t allowed = config.max_client_conn - config.reserved_connections;
  if (config.max_client_conn <= 0 || admin::is_console(identity_.database) ||
      services_.rows.authenticated_clients() + (pending_ ? 1 : 0) <= allowed)
    return std::nullopt;
  return make_fatal(sqlstate::kTooManyConnections, "Sorry, too many clients already",
                    fmt::format("max_client_conn is {}, reserved_connections is {}.",
                                config.max_client_conn, config.reserved_connections));
}

// The session uncorks the stream, so that the whole welcome takes one write.
void ClientLogin::finish(LoginResult result) {
  phase_ = Phase::Over;
  deadline_.disarm();
  session_.stream().cork();
  done_(result);
}

} // namespace weir::child
