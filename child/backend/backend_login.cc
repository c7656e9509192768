#include "child/backend/backend_login.h"

#include <fmt/format.h>

#include <cstring>

#include "common/base/io/login_warnings.h"
#include "common/base/sqlstate.h"
#include "common/wire/backend.h"
#include "common/wire/encode.h"
#include "common/wire/frame.h"

namespace weir::child {

BackendLogin::BackendLogin(const BackendServices& services, Backend& backend,
                           std::optional<auth::Secret> secret, Done done)
    : services_(services), backend_(backend), secret_(std::move(secret)),
      token_(services.runtime.loop()), done_(std::move(done)) {
  backend_.set_user(this);
  deadline_.set(services_.runtime.loop(), [this] {
    fail({.kind = LoginFailure::Kind::Timeout,
          .error = make_error(sqlstate::kConnectionFailure,
                              fmt::format("{} did not answer in time", backend_.name()), {},
                              "See connect_timeout.")});
  });
  const BackendKey& key = backend_.key();
  if (!route_->server) {
    fail_later(make_fatal(sqlstate::kInvalidCatalogName, "no such database: " + key.database),
               LoginFailure::Kind::Refused);
  } else if (!backend_.servers()->contains(backend_.node())) {
    fail_later(make_error(sqlstate::kConnectionFailure, "database configuration changed"),
               LoginFailure::Kind::Refused);
  } else {
    if (backend_.server.address.empty())
      backend_.server = backend_.servers()->next_server(*route_, backend_.node());
    secret_ && secret_->is_token() ? fetch_token() : begin_connection();
  }
}

void BackendLogin::fetch_token() {
  const std::string& user = backend_.key().user;
  const security::TokenSource source = security::TokenSource::of(services_.runtime.context())
                                           .for_user(services_.runtime.config(), user);
  if (!source) { // a reload has removed the command since the client logged in
    secret_ = route_->server->user == user ? services_.credentials.forced(*route_->server)
                                           : services_.credentials.find(user);
    return begin_connection();
  }
  token_.fetch(source, {backend_.server.host, backend_.server.port, user},
               shmem::ServerTokens::Use::Client, [this](const Status& fetched) {
                 if (!fetched) return fail_later(fetched.error(), LoginFailure::Kind::NoToken);
                 begin_connection();
               });
}

void BackendLogin::replace_token(LoginFailure refusal) {
  deadline_.disarm();
  backend_.pause_reading(); // the end of this connection is no further failure
  refusal.error.hint = "The server rejected the password from pgweir's server_password_command, "
                       "not the client's password.";
  token_.replace([this, refusal = std::move(refusal)](bool replaced) {
    if (!replaced) return fail(refusal);
    auth_.reset();
    begin_connection();
  });
}

// connect_timeout does not include the wait for a token.
void BackendLogin::begin_connection() {
  if (!token_.text().empty()) secret_ = auth::Secret::from_plain(token_.text());
  const Milliseconds timeout(services_.cluster.connect_timeout(backend_.node()));
  deadline_.arm(timeout.count() > 0 ? timeout : kDefaultTimeout);
  backend_.server.address.empty() ? await_address() : connect();
}

void BackendLogin::await_address() {
  constexpr Milliseconds kPoll{1};
  ServerAddress& server = backend_.server;
  const ServerGroup::Lookup lookup = backend_.servers()->resolve(server);
  if (lookup == ServerGroup::Lookup::Pending) return next_step_.arm(kPoll);
  if (lookup == ServerGroup::Lookup::Done) return connect();
  fail_later(make_error(sqlstate::kConnectionFailure, "server DNS lookup failed",
                        fmt::format("The host name \"{}\" has no address.", server.host)));
}

void BackendLogin::connect() {
  tls_ = TlsNegotiation(services_.runtime.security().server_tls, backend_.server);
  if (!backend_.connect()) fail_later(connect_error(errno));
}

Error BackendLogin::connect_error(int code) const {
  return make_error(
      sqlstate::kConnectionFailure,
      fmt::format("could not connect to {}: {}", backend_.name(), std::strerror(code)));
}

void BackendLogin::fail_later(Error error, LoginFailure::Kind kind) {
  const LoginFailure failure{.kind = kind, .error = std::move(error)};
  services_.runtime.loop().defer(guard_.wrap([this, failure] { fail(failure); }));
}

void BackendLogin::on_backend_drained(Backend& backend) {
  if (!done_ || backend.state() != BackendState::Connecting) return;
  if (const int error = backend.stream().connect_error(); error != 0)
    return fail({.error = connect_error(error)});
  backend.set_state(BackendState::Authenticating);
  backend.resume_reading();
  tls_.start(backend.stream());
  if (!tls_.pending()) send_startup();
}

void BackendLogin::send_startup() {
  std::vector<std::pair<std::string, std::string>> parameters = {
      {"user", backend_.key().user}, {"database", route_->server->dbname}};
  parameters.insert(parameters.end(), route_->server->startup.begin(),
                    route_->server->startup.end());
  if (!backend_.key().replication.empty())
    parameters.emplace_back("replication", backend_.key().replication);
  // Otherwise the server would keep the locks of a dead member's sessions for two hours.
  if (const config::Config& config = services_.runtime.config();
      config.use_watchdog && config.wd_server_keepalives)
    parameters.insert(parameters.end(), {{"tcp_keepalives_idle", "5"},
                                         {"tcp_keepalives_interval", "2"},
                                         {"tcp_keepalives_count", "3"}});
  parameters.insert(parameters.end(), backend_.key().fixed.begin(), backend_.key().fixed.end());
  std::string out;
  wire::encode_startup(out, parameters);
  backend_.send(out);
}

std::size_t BackendLogin::on_backend_bytes(Backend&, Bytes bytes) {
  if (tls_.pending()) {
    if (const Status agreed = tls_.finish(backend_.stream(), bytes)) {
      send_startup();
    } else {
      on_backend_lost(backend_, agreed.error());
    }
    return bytes.size();
  }
  std::size_t taken = 0;
  while (done_) {
    const Bytes rest = bytes.subspan(taken);
    const wire::FrameHeader header = wire::peek_frame(wire::Direction::FromServer, rest);
    if (header.status == wire::FrameStatus::NeedMore) break;
    if (header.status != wire::FrameStatus::Ok || header.total() > Runtime::kReadSize) {
      break_off("does not speak the PostgreSQL protocol");
      return bytes.size();
    }
    if (header.total() > rest.size()) break;
    taken += header.total();
    if (header.tag == 'Z' && fault_after_reply(bytes.subspan(taken))) {
      break_off("sent unexpected data after ReadyForQuery during login");
      return bytes.size();
    }
    if (!take(header.tag, rest.subspan(5, header.total() - 5))) {
      break_off("sent an invalid message during login");
      return bytes.size();
    }
  }
  return taken;
}

// The server broke the protocol.
void BackendLogin::break_off(std::string_view what) {
  fail({.kind = LoginFailure::Kind::Refused,
        .error =
            make_error(sqlstate::kProtocolViolation, fmt::format("{} {}", backend_.name(), what))});
}

static void log_warning(std::string_view role, Bytes notice) {
  const auto fields = wire::parse_error_fields(notice);
  if (!fields) return;
  const Error warning = fields->to_error();
  if (warning.severity == Severity::Warning)
    log_login_warning(role, warning.message, warning.detail);
}

bool BackendLogin::take(char tag, Bytes body) {
  switch (tag) {
  case 'R': on_authentication(body); return true;
  case 'S': {
    const auto parameter = wire::parse_parameter_status(body);
    return parameter && backend_.parameters.note(parameter->name, parameter->value);
  }
  case 'K': {
    const auto key = wire::parse_backend_key_data(body);
    if (!key) return false;
    backend_.pid = key->pid;
    if (backend_.observer != nullptr) backend_.observer->on_pid(backend_);
    backend_.cancel_key = as_text(key->key);
    return true;
  }
  case 'E': on_error(body); return true;
  case 'Z':
    if (!auth_ || !auth_->done()) return false;
    finish(nullptr);
    return true;
  case 'N': log_warning(backend_.key().user, body); return true;
  case 'v': return true;
  default: return false;
  }
}

void BackendLogin::on_authentication(Bytes body) {
  const auto request = wire::parse_authentication(body);
  if (!request) return break_off("sent an invalid authentication request");
  if (!auth_) {
    auth_.emplace(backend_.key().user, secret_, services_.credentials.keys(),
                  backend_.tls() != nullptr ? backend_.tls()->channel_binding() : "");
  }
  const Result<std::string> answer = auth_->step(*request);
  if (!answer) {
    using enum LoginFailure::Kind;
    const bool lacks_password = !secret_ && method() != auth::AskedMethod::Unknown;
    return fail({lacks_password ? NeedPassword : Refused, method(), answer.error()});
  }
  if (!answer->empty()) backend_.send(*answer);
}

void BackendLogin::on_error(Bytes body) {
  LoginFailure failure;
  failure.kind = LoginFailure::Kind::Refused;
  failure.method = method();
  failure.authenticated = auth_ && auth_->done();
  const auto fields = wire::parse_error_fields(body);
  failure.error = fields ? fields->to_error()
                         : make_error(sqlstate::kConnectionFailure, "the server refused the login");
  if (failure.error.sqlstate == sqlstate::kTooManyConnections)
    failure.kind = LoginFailure::Kind::Saturated;
  if (failure.error.sqlstate == sqlstate::kCannotConnectNow)
    failure.kind = LoginFailure::Kind::NotUsable;
  if (failure.is_wrong_password() && !token_.text().empty())
    return replace_token(std::move(failure));
  fail(std::move(failure));
}

void BackendLogin::on_backend_lost(Backend& backend, const Error& error) {
  LoginFailure failure;
  // A server that fails TLS negotiation is alive, and waiting for it does not help. But the next
  // host or address of a direct entry may have a valid certificate.
  if ((error.sqlstate == sqlstate::kConnectionException && backend.servers()->replicates()) ||
      error.sqlstate == sqlstate::kProtocolViolation)
    failure.kind = LoginFailure::Kind::Refused;
  failure.error = error;
  fail(std::move(failure));
}

void BackendLogin::finish(const LoginFailure* failure) {
  if (!done_) return;
  const Done done = std::exchange(done_, nullptr);
  backend_.auth_method = method();
  deadline_.disarm();
  next_step_.disarm();
  if (failure == nullptr) token_.accepted();
  token_.cancel();
  if (failure != nullptr && failure->is_outage())
    backend_.servers()->on_failed(*route_, backend_.server);
  done(failure);
}

} // namespace weir::child
