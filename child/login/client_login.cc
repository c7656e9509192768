#include "child/login/client_login.h"

#include <fmt/format.h>

#include <algorithm>
#include <cctype>

#include "child/backend/internal_query.h"
#include "child/login/startup_request.h"
#include "child/pool/leases.h"
#include "child/pool/limit_errors.h"
#include "child/runtime/shared_rows.h"
#include "child/state/login_defaults.h"
#include "child/state/search_path.h"
#include "common/auth/digest.h"
#include "common/base/ascii.h"
#include "common/base/byte_reader.h"
#include "common/base/log.h"
#include "common/base/sqlstate.h"
#include "common/config/config.h"
#include "common/config/effective.h"
#include "common/wire/encode.h"
#include "common/wire/frame.h"

namespace weir::child {
namespace {

constexpr Milliseconds kSoon{1};
constexpr Milliseconds kDefaultsWithin{500};
constexpr Milliseconds kRetryDelay{200};

} // namespace

ClientLogin::ClientLogin(const LoginServices& services, ClientConnection& session,
                         ClientIdentity peer, Done done)
    : services_(services), session_(session), done_(std::move(done)), identity_(std::move(peer)) {
  deadline_.set(services.runtime.loop(), [this] {
    fail(make_fatal(sqlstate::kQueryCanceled, "canceling authentication due to timeout", {},
                    fmt::format("authentication_timeout is {} s.",
                                services_.runtime.config().authentication_timeout)));
  });
  if (services.runtime.config().authentication_timeout > 0)
    deadline_.arm(std::chrono::seconds(services.runtime.config().authentication_timeout));
  retry_.set(services.runtime.loop(), [this] { proceed(); });
}

ClientLogin::~ClientLogin() = default;

void ClientLogin::abandon() {
  alive_.reset();
  phase_ = Phase::Over;
  deadline_.disarm();
  retry_.disarm();
  forget_siblings();
  services_.backends.withdraw(*this);
  if (internal_ != nullptr) internal_->abandon();
  internal_ = nullptr;
  if (backend_ != nullptr) services_.backends.discard(std::move(backend_));
}

void ClientLogin::fail(Error error) {
  if (phase_ == Phase::Over) return;
  session_.fail(std::move(error)); // calls abandon()
}

std::size_t ClientLogin::take(Bytes bytes) {
  switch (phase_) {
  case Phase::Startup: return bytes.empty() ? 0 : take_startup(bytes);
  case Phase::Password: return bytes.empty() ? 0 : take_password(bytes);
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
  constexpr std::byte kTlsHandshakeRecord{0x16};
  if (bytes.front() == kTlsHandshakeRecord && requests_ == 0 && offers_tls()) {
    session_.stream().start_tls(
        TlsSession::accept(services_.runtime.security().client_tls.context, true), bytes);
    return bytes.size();
  }
  const wire::StartupResult result = wire::parse_startup(bytes);
  switch (result.kind) {
  case wire::StartupResult::Kind::NeedMore: return 0;
  case wire::StartupResult::Kind::Violation: fail(result.error); return bytes.size();
  case wire::StartupResult::Kind::SslRequest:
  case wire::StartupResult::Kind::GssRequest:
    answer_encryption_request(result.kind == wire::StartupResult::Kind::SslRequest,
                              bytes.size() > result.size);
    return bytes.size();
  case wire::StartupResult::Kind::CancelRequest:
    phase_ = Phase::Over;
    if (result.cancel.key.size() == 4) {
      ByteReader key(result.cancel.key);
      alive_ = std::make_shared<char>();
      services_.host.route_cancel({static_cast<std::uint32_t>(result.cancel.pid), key.u32()},
                                  [this, alive = std::weak_ptr(alive_)] {
                                    if (!alive.expired()) session_.end("a cancel request");
                                  });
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
  if (services_.runtime.security().client_tls.required() && offers_tls())
    return fail(make_fatal(sqlstate::kInvalidAuthorization, "SSL required"));
  if (!read_parameters(startup) || begin_console() || !admit()) return;
  info_ = &services_.logins.entry(identity_.database, identity_.user);
  secret_ = services_.credentials.find(identity_.user);
  phase_ = Phase::Server;
  proceed();
}

bool ClientLogin::read_parameters(const wire::StartupMessage& startup) {
  Result<StartupRequest> request = read_startup_request(startup);
  if (!request) {
    fail(request.error());
    return false;
  }
  identity_.key = std::move(request->key);
  identity_.user = identity_.key.user;
  identity_.database = identity_.key.database;
  identity_.application_name = std::move(request->application_name);
  parameters_ = std::move(request->settings);
  note_startup_set();
  return true;
}

// max_client_conn and reserved_connections, over all children; nobody while pgweir stops.
bool ClientLogin::admit() {
  if (services_.runtime.stopping()) {
    fail(make_fatal(sqlstate::kCannotConnectNow, "pgweir is shutting down"));
    return false;
  }
  const auto& config = services_.runtime.config();
  const std::int64_t allowed = config.max_client_conn - config.reserved_connections;
  if (config.max_client_conn <= 0 ||
      static_cast<std::int64_t>(services_.rows.total_clients()) <= allowed)
    return true;
  fail(make_fatal(sqlstate::kTooManyConnections, "Sorry, too many clients already",
                  fmt::format("max_client_conn is {}, reserved_connections is {}.",
                              config.max_client_conn, config.reserved_connections)));
  return false;
}

// Goes on from wherever the login is.
void ClientLogin::proceed() {
  if (phase_ == Phase::Over || internal_ != nullptr || awaits_siblings_) return;
  if (asks_siblings()) return;
  if (console_access_ != ConsoleAccess::None) return proceed_to_console();
  if (identity_.is_replication() && backend_ == nullptr) return open_backend(true);
  if (!info_->ready() && backend_ == nullptr && info_->method == auth::AskedMethod::Unknown)
    return open_backend(false);
  if (got_a_used_one()) return open_backend(true);
  if (!authenticated_) return begin_authentication(info_->method);
  if (verify_on_server_) return open_backend(true);
  if ((!info_->ready() || !identity_.key.fixed.empty()) && backend_ == nullptr)
    return open_backend(false);
  if (!info_->defaults_known && !asked_defaults_ && backend_ != nullptr &&
      identity_.key.fixed.empty() && !identity_.is_replication())
    return ask_defaults();
  // Whoever has logged in first is being told them: without a path all names would be doubtful to
  // this session.
  const bool being_asked =
      info_->defaults_asked_at != Monotonic{} &&
      services_.runtime.loop().now() - info_->defaults_asked_at < kDefaultsWithin;
  if (!info_->defaults_known && being_asked && !asked_defaults_ && identity_.key.fixed.empty() &&
      !identity_.is_replication())
    return retry_.arm(kSoon);
  if (!defaults_checked_ && !identity_.is_replication() && services_.logins.is_stale(*info_))
    return check_defaults();
  if (!startup_checked_ && !identity_.is_replication()) return check_startup_set();
  welcome();
}

// One that a sibling's clients have used tells neither how the server asks for passwords nor what
// it reports at a login.
bool ClientLogin::got_a_used_one() {
  if (backend_ == nullptr || info_->ready() || opened_fresh_ || !identity_.key.fixed.empty() ||
      identity_.is_replication())
    return false;
  services_.backends.release(std::move(backend_));
  return true;
}

void ClientLogin::open_backend(bool fresh) {
  opened_fresh_ = fresh;
  const shmem::NodeView& nodes = services_.cluster.nodes();
  int node = nodes.primary;
  // Without a primary any node can tell what it takes to log in; replication needs the primary.
  for (int id = 0; node < 0 && id < nodes.count && !identity_.is_replication(); ++id) {
    if (nodes.nodes[static_cast<std::size_t>(id)].usable()) node = id;
  }
  if (node < 0 && services_.cluster.nothing_reachable()) return fail(nothing_is_reachable());
  if (node < 0)
    return wait_for_node(make_fatal(sqlstate::kCannotConnectNow, "no server can be reached",
                                    "No node is known to be usable."));
  AcquireRequest request;
  request.key = &identity_.key;
  request.node = node;
  request.secret = &secret_;
  request.fresh = fresh;
  request.may_wait = true;
  const auto limit =
      config::effective_client(services_.runtime.config(), identity_.database, identity_.user)
          .query_wait_timeout;
  request.deadline =
      services_.runtime.loop().now() + std::chrono::seconds(limit > 0 ? limit : 86400);
  BackendCache::Acquired acquired = services_.backends.acquire(request, *this);
  if (acquired.failure) return on_backend_failed(node, *acquired.failure);
  if (acquired.backend != nullptr) on_backend(std::move(acquired.backend));
}

// Tries again in a moment, up to query_wait_timeout; then the client is told REASON.
void ClientLogin::wait_for_node(Error reason) {
  const auto limit = services_.runtime.config().query_wait_timeout;
  if (!give_up_at_)
    give_up_at_ = services_.runtime.loop().now() + std::chrono::seconds(limit > 0 ? limit : 86400);
  if (services_.runtime.loop().now() < *give_up_at_) return retry_.arm(kRetryDelay);
  reason.sqlstate = sqlstate::kCannotConnectNow;
  if (reason.hint.empty())
    reason.hint = "The log of pgweir tells the state of each node and its reason.";
  fail(std::move(reason));
}

void ClientLogin::on_backend(std::unique_ptr<Backend> backend) {
  if (backend_ != nullptr) services_.backends.release(std::move(backend_));
  backend_ = std::move(backend);
  backend_->set_user(this);
  backend_->resume_reading();
  if (verify_on_server_) {
    verify_on_server_ = false;
    info_->accepted_change = backend_->login_change;
    if (secret_)
      auth::remember_password(info_->accepted_salt, info_->accepted_digest, secret_->plain());
  }
  proceed();
}

void ClientLogin::on_backend_failed(int node, const AcquireFailure& failure) {
  if (phase_ == Phase::Over) return;
  if (failure.kind != AcquireFailure::Kind::Login) {
    if (failure.kind == AcquireFailure::Kind::NoRoom) return fail(no_room_in_ledger());
    return fail(no_connection_in_time(
        failure.limit, {identity_.key.database, identity_.key.user, node},
        services_.runtime.config(),
        services_.backends.leases().overrides_for(identity_.key.database, identity_.key.user),
        config::effective_client(services_.runtime.config(), identity_.database, identity_.user)
            .query_wait_timeout));
  }
  const LoginFailure& login = failure.login;
  switch (login.kind) {
  case LoginFailure::Kind::NeedPassword:
    info_->method = login.method;
    if (authenticated_) return fail(login.error);
    return begin_authentication(login.method);
  case LoginFailure::Kind::Unreachable:
  case LoginFailure::Kind::NotUsable:
  case LoginFailure::Kind::Timeout:
    return failure.give_up ? fail(login.error) : wait_for_node(login.error);
  case LoginFailure::Kind::Refused:
  case LoginFailure::Kind::Saturated: return fail(login.error);
  }
}

void ClientLogin::on_backend_lost(Backend&, const Error& error) {
  if (phase_ == Phase::Over) return;
  std::unique_ptr<Backend> lost = std::move(backend_);
  services_.backends.discard(std::move(lost));
  static_cast<void>(error);
  if (phase_ == Phase::Server) proceed();
}

void ClientLogin::begin_authentication(auth::AskedMethod asked) {
  if (asked == auth::AskedMethod::Trust) return authenticated();
  auth::Method method = auth::method_for(asked, secret_);
  if (!secret_) {
    if (!services_.runtime.config().allow_clear_text_frontend_auth) {
      return fail(make_fatal(
          sqlstate::kInvalidPassword,
          fmt::format("password authentication failed for user \"{}\"", identity_.user),
          "The server asks for a password, and pgweir has none for this user.",
          "Add the user to the file of pool_passwd, or set allow_clear_text_frontend_auth = on."));
    }
    method = auth::Method::Cleartext;
  }
  auth_ = std::make_unique<auth::ClientAuth>(method, identity_.user, secret_,
                                             services_.credentials.keys());
  phase_ = Phase::Password;
  session_.write(auth_->begin());
}

std::size_t ClientLogin::take_password(Bytes bytes) {
  const wire::FrameHeader header = wire::peek_frame(wire::Direction::FromClient, bytes);
  if (header.status == wire::FrameStatus::NeedMore) return 0;
  if (header.status == wire::FrameStatus::Ok && header.tag == 'X') {
    session_.end("the client gave up while it was asked for a password");
    return bytes.size();
  }
  if (header.status != wire::FrameStatus::Ok || header.tag != 'p' || header.total() > 65536) {
    fail(make_fatal(sqlstate::kProtocolViolation, "expected password response"));
    return bytes.size();
  }
  if (header.total() > bytes.size()) return 0;
  const auth::ClientAuthStep step = auth_->step(bytes.subspan(5, header.total() - 5));
  if (step.outcome == auth::ClientAuthStep::Outcome::Refuse) {
    fail(step.error);
    return bytes.size();
  }
  const bool more = step.outcome == auth::ClientAuthStep::Outcome::More;
  if (!more) session_.stream().cork();
  if (!step.send.empty()) session_.write(step.send);
  if (more) return header.total();
  phase_ = Phase::Server;
  ok_sent_ = !step.send.empty();
  if (!secret_) {
    secret_ = auth::Secret::from_plain(step.clear_text);
    verify_on_server_ = !accepted_before(step.clear_text);
  } else if (!step.clear_text.empty()) {
    // better than the hash that it was judged by
    secret_ = auth::Secret::from_plain(step.clear_text);
  } else if (!step.client_key.empty()) {
    secret_->set_client_key(step.client_key);
  }
  authenticated();
  session_.stream().uncork(); // unless it has been welcomed
  return header.total();
}

bool ClientLogin::accepted_before(std::string_view password) const {
  return info_->ready() && info_->accepted_change == services_.logins.changes() &&
         auth::same_password(info_->accepted_salt, info_->accepted_digest, password);
}

void ClientLogin::authenticated() {
  authenticated_ = true;
  phase_ = Phase::Server;
  proceed();
}

// What names mean for this user in this database, and which kind of transaction it gets by default.
void ClientLogin::ask_defaults() {
  info_->defaults_asked_at = services_.runtime.loop().now();
  std::string query;
  wire::encode_query(query, "SELECT pg_catalog.current_setting('search_path'), "
                            "pg_catalog.current_setting('default_transaction_isolation'), "
                            "pg_catalog.current_setting('default_transaction_read_only'), "
                            "pg_catalog.current_setting('default_transaction_deferrable'), " +
                                fingerprint_of_defaults(identity_.key.user));
  Backend* raw = backend_.get();
  internal_ =
      InternalQuery::start(services_, *raw, std::move(query), 1,
                           [this, changes = services_.logins.changes()](InternalResult& result) {
                             internal_ = nullptr;
                             if (result.lost) return on_backend_lost(*backend_, *result.error);
                             backend_->set_user(this);
                             info_->defaults_known = asked_defaults_ = true;
                             if (result.error)
                               info_->defaults_known =
                                   false; // without a path no name would mean anything
                             if (result.rows.size() == 1 && result.rows[0].size() == 5) {
                               const auto& row = result.rows[0];
                               note_fingerprint(row[4].value_or(""), changes);
                               info_->search_path = split_path(row[0].value_or(""), identity_.user);
                               info_->serializable_default = row[1] == "serializable";
                               info_->unusual_isolation =
                                   row[1] != "read committed" || row[2] != "off" || row[3] != "off";
                             }
                             proceed();
                           });
}

// What the primary tells on a connection that was opened behind all CHANGES is what that connection
// has.
void ClientLogin::note_fingerprint(std::string fingerprint, std::uint64_t changes) {
  if (backend_->node() != services_.cluster.nodes().primary || backend_->login_change < changes)
    return;
  info_->fingerprint = std::move(fingerprint);
  info_->checked_change = changes;
  info_->check_again = false;
}

// A statement has been seen that may have changed what this login gives. If it has, connections
// that are open now are not for this client or those behind it.
void ClientLogin::check_defaults() {
  const int primary = services_.cluster.nodes().primary;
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
  services_.backends.login_has_changed(*info_, identity_.key.database, identity_.key.user, changes);
  if (BackendCache::is_out_of_date(*backend_)) services_.backends.release(std::move(backend_));
  if (backend_ == nullptr) return open_backend(true);
  proceed();
}

void ClientLogin::welcome() {
  phase_ = Phase::Over;
  deadline_.disarm();
  if (!ok_sent_) {
    std::string out;
    wire::encode_authentication_ok(out);
    session_.stream().cork();
    session_.write(out);
  }
  const auto application = std::find_if(parameters_.begin(), parameters_.end(), [](const auto& p) {
    return p.first == "application_name";
  });
  if (application != parameters_.end())
    reported_.emplace_back("application_name", application->second);
  if ((identity_.is_replication() || !identity_.key.fixed.empty()) && backend_ != nullptr) {
    // Such a connection has parameters of its own, and a walsender reports other ones than a
    // session without a database.
    reported_.assign(backend_->parameters.begin(), backend_->parameters.end());
  }
  forget_siblings();
  if (backend_ != nullptr && !identity_.is_replication() && identity_.key.fixed.empty()) {
    services_.pair_questions.found_out(identity_.key.database, identity_.key.user);
    give_backend_back();
  }
  LoginResult result{
      std::move(identity_), ConsoleAccess::None, std::move(parameters_), std::move(secret_), info_,
      std::move(reported_), std::move(backend_)};
  done_(result);
}

} // namespace weir::child
