#include "child/login/client_login.h"

#include <fmt/format.h>

#include <algorithm>
#include <cctype>

#include "child/backend/internal_query.h"
#include "child/login/client_log.h"
#include "child/login/startup_request.h"
#include "child/runtime/shared_rows.h"
#include "child/state/login_defaults.h"
#include "child/state/search_path.h"
#include "common/admin/console_view.h"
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
#include "parser/pg_version.h"

namespace weir::child {
namespace {

constexpr Milliseconds kSoon{1};
constexpr Milliseconds kDefaultsWithin{500};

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
      return fail(make_fatal(sqlstate::kQueryCanceled, "client_login_timeout (server down)"));
    fail(make_fatal(sqlstate::kQueryCanceled, "canceling authentication due to timeout", {},
                    fmt::format("authentication_timeout is {} s.",
                                services_.runtime.config().authentication_timeout)));
  });
  if (services.runtime.config().authentication_timeout > 0)
    deadline_.arm(std::chrono::seconds(services.runtime.config().authentication_timeout));
  if (security::sends_proxy_header(services.runtime.config(), identity.peer))
    preamble_.emplace(services.runtime.loop(), session, identity);
}

ClientLogin::~ClientLogin() = default;

void ClientLogin::abandon() {
  guard_.cancel();
  leave_pending();
  if (preamble_) preamble_->abandon();
  if (authenticator_) authenticator_->abandon();
  phase_ = Phase::Over;
  deadline_.disarm();
  retry_.disarm();
  request_.reset();
  if (internal_ != nullptr) internal_->abandon();
  internal_ = nullptr;
  if (backend_ != nullptr) services_.backends.discard(std::move(backend_));
}

void ClientLogin::fail(Error error) {
  if (phase_ == Phase::Over) return;
  session_.fail(std::move(error)); // calls abandon()
}

void ClientLogin::leave_pending() {
  if (pending_) services_.pending_logins.remove(*std::exchange(pending_, std::nullopt));
}

std::size_t ClientLogin::input_limit() const {
  if (preamble_ && preamble_->pending()) return wire::kMaxProxyHeader;
  return std::max(wire::kMaxStartupPacket, authenticator_ ? authenticator_->expected_size() : 0);
}

std::size_t ClientLogin::take(Bytes bytes) {
  if (pending_ && !bytes.empty()) PendingLogins::on_input(*pending_);
  switch (phase_) {
  case Phase::Startup: return bytes.empty() ? 0 : take_startup(bytes);
  case Phase::Authentication: return bytes.empty() ? 0 : take_password(bytes);
  case Phase::Server:
  case Phase::Over: return 0;
  }
  return 0;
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
    return fail(make_fatal(sqlstate::kProtocolViolation, "encryption was asked for too often"));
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
                                  guard_.wrap([this] { session_.end("a cancel request"); }));
    } else {
      session_.end("a cancel request");
    }
    return bytes.size();
  case wire::StartupResult::Kind::Startup: {
    const std::size_t size = result.size;
    on_startup(result.startup);
    return size;
  }
  }
  return 0;
}

void ClientLogin::on_startup(const wire::StartupMessage& startup) {
  if (startup.minor > 0 || !startup.unknown_options.empty()) {
    std::string out;
    wire::encode_negotiate_protocol_version(out, 0, startup.unknown_options);
    session_.write(out);
  }
  if (!read_parameters(startup) || !admit()) return;
  if (identity_.is_replication() && admin::is_console(identity_.database))
    return fail(make_fatal(sqlstate::kFeatureNotSupported, "the console has nothing to replicate"));
  phase_ = Phase::Authentication;
  authenticator_.emplace(
      services_, session_.stream(), identity_,
      [this](Result<Authenticated> result) { authenticated(std::move(result)); });
  // A client may send its password without waiting for the request.
  authenticator_->start([this] { session_.resume_input(); });
}

std::size_t ClientLogin::take_password(Bytes bytes) {
  const std::size_t limit = authenticator_->expected_size();
  const wire::FrameHeader header = wire::peek_frame(wire::Direction::FromClient, bytes);
  if (limit == 0 || header.status == wire::FrameStatus::NeedMore) return 0;
  if (header.status == wire::FrameStatus::Ok && header.tag == 'X') {
    session_.end("the client gave up while it was asked for a password");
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

void ClientLogin::authenticated(Result<Authenticated> result) {
  if (!result) return fail(std::move(result.error()));
  leave_pending();
  if (!admit()) return;
  auth_reply_ = std::move(result->reply);
  if (result->console != ConsoleAccess::None) {
    LoginResult console;
    console.console = result->console;
    return finish(std::move(console));
  }
  secret_ = std::move(result->secret);
  check_deferred_ = result->check_deferred;
  info_ = &services_.logins.entry(identity_.key.target());
  phase_ = Phase::Server;
  proceed();
}

bool ClientLogin::read_parameters(const wire::StartupMessage& startup) {
  const config::Config& config = services_.runtime.config();
  std::string options;
  Result<StartupRequest> request = read_startup_request(without_ignored(startup, config, options),
                                                        services_.runtime.security().passwords);
  if (!request) {
    fail(request.error());
    return false;
  }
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
  note_startup_set();
  limit_wait();
  log_login_attempt(services_.runtime, identity_, session_.stream().tls());
  return true;
}

bool ClientLogin::awaits_server() const {
  return phase_ == Phase::Server || (authenticator_ && authenticator_->awaits_server());
}

// In PgBouncer, query_timeout also ends a login that waits for a server.
void ClientLogin::limit_wait() {
  const config::Config& config = services_.runtime.config();
  const std::chrono::seconds limit =
      time_limits(config, identity_.database, identity_.key.user).query;
  if (config.dialect != config::Dialect::PgBouncer || limit.count() == 0) return;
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
bool ClientLogin::admit() {
  // The TCP port is closed by then, so such a client connected in time.
  const shmem::PoolerAction shutdown = services_.control.state().shutdown;
  const bool shuts_down = shutdown == shmem::PoolerAction::WaitForServers ||
                          (shutdown != shmem::PoolerAction::None && identity_.is_local());
  if (services_.runtime.stopping() || (shuts_down && !admin::is_console(identity_.database))) {
    fail(make_fatal(sqlstate::kCannotConnectNow, "pgweir is shutting down"));
    return false;
  }
  const process::RoleContext& context = services_.runtime.context();
  const shmem::ChildRow& row = context.mapping->child_row(context.slot);
  if (row.clients - row.unauthenticated + (pending_ ? 1 : 0) >
      context.client_capacity +
          (admin::is_console(identity_.database) ? process::kSpareClients / 2 : 0)) {
    fail(make_fatal(sqlstate::kTooManyConnections, "Sorry, too many clients already",
                    fmt::format("The limit of open files allows {} clients in each child process.",
                                context.client_capacity),
                    "Raise the hard limit (ulimit -Hn, LimitNOFILE) and restart pgweir."));
    return false;
  }
  const auto& config = services_.runtime.config();
  const std::int64_t allowed = config.max_client_conn - config.reserved_connections;
  if (config.max_client_conn <= 0 || admin::is_console(identity_.database) ||
      services_.rows.authenticated_clients() + (pending_ ? 1 : 0) <= allowed)
    return true;
  fail(make_fatal(sqlstate::kTooManyConnections, "Sorry, too many clients already",
                  fmt::format("max_client_conn is {}, reserved_connections is {}.",
                              config.max_client_conn, config.reserved_connections)));
  return false;
}

// Goes on from wherever the login is.
void ClientLogin::proceed() {
  if (phase_ == Phase::Over || internal_ != nullptr || request_ != nullptr) return;
  const bool needs_fresh = got_a_used_one();
  load_shared_facts();

  if (identity_.is_replication() && backend_ == nullptr) return open_backend(true);
  if (needs_fresh && !info_->ready()) return open_backend(true);
  if ((!info_->ready() || !identity_.key.fixed.empty()) && backend_ == nullptr)
    return open_backend(false);
  if (!info_->defaults_known && !asked_defaults_ && backend_ != nullptr &&
      identity_.key.is_default())
    return ask_defaults();
  // Whoever has logged in first is being told them: without a path all names would be doubtful to
  // this session.
  const bool being_asked =
      info_->defaults_asked_at != Monotonic{} &&
      services_.runtime.loop().now() - info_->defaults_asked_at < kDefaultsWithin;
  if (!info_->defaults_known && being_asked && !asked_defaults_ && identity_.key.is_default())
    return poll_facts_after(kSoon);
  if (!defaults_checked_ && !identity_.is_replication() && services_.logins.is_stale(*info_))
    return check_defaults();
  clean_name();
  if (!startup_checked_ && !identity_.is_replication()) return check_startup_set();
  welcome();
}

// One that a sibling's clients have used does not tell what the server reports at a login.
bool ClientLogin::got_a_used_one() {
  if (backend_ == nullptr || info_->ready() || opened_fresh_ || !identity_.key.is_default())
    return false;
  services_.backends.release(std::move(backend_));
  return true;
}

void ClientLogin::open_backend(bool fresh) {
  opened_fresh_ = fresh;
  auto done = [this](std::unique_ptr<Backend> backend, const LoginFailure& failure) {
    request_.reset();
    retry_.disarm();
    if (backend == nullptr) return fail(failure.error);
    backend_ = std::move(backend);
    backend_->set_user(this);
    backend_->resume_reading();
    proceed();
  };
  request_ = std::make_unique<PoolRequest>(services_, identity_.key, secret_, fresh, done);
  if (identity_.key.is_default()) poll_facts_after(kSoon);
  request_->start();
}

void ClientLogin::on_backend_lost(Backend&, const Error& error) {
  if (phase_ == Phase::Over) return;
  std::unique_ptr<Backend> lost = std::move(backend_);
  services_.backends.discard(std::move(lost));
  static_cast<void>(error);
  if (phase_ == Phase::Server) proceed();
}

// What names mean for this user in this database, and which kind of transaction it gets by default.
void ClientLogin::ask_defaults(DefaultsScope scope) {
  const bool first_time = info_->defaults_asked_at == Monotonic{};
  info_->defaults_asked_at = services_.runtime.loop().now();
  std::string query;
  wire::encode_query(query, defaults_query(identity_.key.user, scope));
  auto done = [this, scope, first_time,
               changes = services_.logins.changes()](InternalResult& result) {
    internal_ = nullptr;
    if (result.lost) return on_backend_lost(*backend_, *result.error);
    backend_->set_user(this);
    if (result.error && first_time) {
      log::warning("could not read the catalog for user \"{}\" in database \"{}\": {}; pooled "
                   "connections may keep old values after ALTER ROLE or ALTER DATABASE ... SET",
                   identity_.key.user, identity_.key.database, result.error->one_line());
    }
    if (result.error && scope == DefaultsScope::All)
      return ask_defaults(DefaultsScope::SettingsOnly);
    asked_defaults_ = true;
    info_->defaults_known = !result.error; // without a path no name would mean anything
    if (result.rows.size() == 1) on_defaults(result.rows[0], changes);
    proceed();
  };
  internal_ = InternalQuery::start(services_, *backend_, std::move(query), 1, std::move(done));
}

void ClientLogin::on_defaults(const std::vector<std::optional<std::string>>& row,
                              std::uint64_t changes) {
  std::optional<LoginDefaults> defaults = read_defaults(row);
  if (!defaults) return;
  note_fingerprint(std::move(defaults->fingerprint), changes);
  info_->search_path = split_path(defaults->search_path, identity_.key.user);
  info_->serializable_default = defaults->serializable;
  info_->unusual_isolation = defaults->unusual_isolation;
  info_->repeatable_default = defaults->repeatable;
  info_->read_only_default = defaults->read_only;
  info_->timeouts = std::move(defaults->timeouts);
  if (defaults->has_login_trigger)
    log::warning(
        "database \"{}\" has a login event trigger; it runs for each server connection, not "
        "for each client, and what it sets is lost when the connection is reset",
        identity_.key.database);
  if (defaults->major_version > parser::kGrammarVersion &&
      !services_.runtime.context().mapping->status().warned_of_newer_server.exchange(true))
    log::warning("the server runs PostgreSQL {}, but this build parses the SQL of PostgreSQL {}; "
                 "statements with newer syntax run on the primary",
                 defaults->major_version, parser::kGrammarVersion);
}

// What the primary tells on a connection that was opened behind all CHANGES is what that connection
// has.
void ClientLogin::note_fingerprint(std::string fingerprint, std::uint64_t changes) {
  if (!services_.cluster.is_primary(backend_->node()) || backend_->login_change < changes) return;
  info_->fingerprint = std::move(fingerprint);
  info_->checked_change = changes;
  info_->check_again = false;
}

// A statement has been seen that may have changed what this login gives. If it has, connections
// that are open now are not for this client or those behind it.
void ClientLogin::check_defaults() {
  int primary = info_->direct ? shmem::kDirectNode : services_.cluster.nodes().primary;
  if (services_.control.state().paused(identity_.database)) primary = -1;
  if (backend_ == nullptr && primary >= 0) return open_backend(false);
  if (backend_ == nullptr || backend_->node() != primary) { // the next one will know
    defaults_checked_ = true;
    return proceed();
  }
  std::string query;
  wire::encode_query(query, ask_fingerprint(identity_.key.user));
  internal_ = InternalQuery::start(
      services_, *backend_, std::move(query), 1,
      [this, changes = services_.logins.changes()](InternalResult& result) {
        internal_ = nullptr;
        if (result.lost) return on_backend_lost(*backend_, *result.error);
        backend_->set_user(this);
        defaults_checked_ = true;
        const bool told = !result.error && result.rows.size() == 1 && result.rows[0].size() == 1;
        if (!told || info_->fingerprint.empty() || result.rows[0][0] != info_->fingerprint)
          return defaults_have_changed(changes);
        if (identity_.key.fixed.empty()) {
          info_->checked_change = changes;
          info_->check_again = false;
        }
        proceed();
      });
}

void ClientLogin::defaults_have_changed(std::uint64_t changes) {
  services_.logins.forget_defaults(*info_, changes);
  asked_defaults_ = false; // what an older connection has reported is void

  if (BackendCache::is_out_of_date(*backend_)) services_.backends.release(std::move(backend_));
  if (backend_ == nullptr) return open_backend(true);
  proceed();
}

// Gives application_name the form that it would have on a direct connection.
void ClientLogin::clean_name() {
  const auto version =
      std::ranges::find(info_->parameters, "server_version", &ParameterList::value_type::first);
  for (auto& [name, value] : parameters_) {
    if (name == "application_name")
      value =
          clean_application_name(value, version != info_->parameters.end() ? version->second : "");
  }
}

void ClientLogin::welcome() {
  phase_ = Phase::Over;
  const auto application = std::find_if(parameters_.begin(), parameters_.end(), [](const auto& p) {
    return p.first == "application_name";
  });
  if (application != parameters_.end())
    reported_.emplace_back("application_name", application->second);
  if (!identity_.key.is_default() && backend_ != nullptr) {
    // Such a connection has parameters of its own, and a walsender reports other ones than a
    // session without a database.
    reported_.assign(backend_->parameters.begin(), backend_->parameters.end());
  }
  if (backend_ != nullptr && identity_.key.is_default()) {
    services_.logins.share(*info_);
    give_backend_back();
  }
  finish({ConsoleAccess::None, std::move(parameters_), std::move(secret_), info_,
          std::move(reported_), std::move(backend_), check_deferred_});
}

// The session uncorks the stream, so that the whole welcome takes one write.
void ClientLogin::finish(LoginResult result) {
  phase_ = Phase::Over;
  deadline_.disarm();
  session_.stream().cork();
  session_.write(auth_reply_);
  done_(result);
}

} // namespace weir::child
