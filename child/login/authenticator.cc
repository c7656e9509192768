#include "child/login/authenticator.h"

#include <fmt/format.h>
#include <sys/socket.h>
#include <unistd.h>

#include "child/admin/console_view.h"
#include "child/login/auth_policy.h"
#include "child/login/client_log.h"
#include "child/runtime/socket_end.h"
#include "common/auth/pam.h"
#include "common/base/sqlstate.h"
#include "common/security/proxy_networks.h"
#include "common/security/token_source.h"
#include "common/wire/encode.h"

namespace weir::child {
namespace {

constexpr std::chrono::seconds kLdapTimeout{10};
constexpr std::size_t kMaxClearTextMessage = 65540; // as PostgreSQL: it can be an access token

std::optional<uid_t> peer_uid(const ClientIdentity& client, int fd) {
  ucred peer{};
  socklen_t size = sizeof peer;
  if (!client.is_local() || ::getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &size) != 0)
    return std::nullopt;
  return peer.uid;
}

LoginOrigin client_origin(const ClientIdentity& client, int fd, const config::Config& config) {
  if (client.is_local()) {
    const std::optional<uid_t> uid = peer_uid(client, fd);
    const bool can_act_as_pgweir = uid == ::geteuid() || uid == 0U;
    return can_act_as_pgweir ? LoginOrigin::OwnUser : LoginOrigin::Loopback;
  }
  const auto origin_at = [fd](const std::string& address) {
    if (address == "127.0.0.1" || address == "::ffff:127.0.0.1" || address == "::1")
      return LoginOrigin::Loopback;
    const bool is_own = !address.empty() && address == socket_end(fd, ::getsockname).address;
    return is_own ? LoginOrigin::OwnAddress : LoginOrigin::Elsewhere;
  };
  if (config.proxy_protocol_networks.empty()) return origin_at(client.peer);
  const SocketEnd sender = socket_end(fd, ::getpeername);
  const bool header_names_no_client = security::sends_proxy_header(config, sender.address) &&
                                      client.peer == sender.address &&
                                      client.peer_port == sender.port;
  if (header_names_no_client) return LoginOrigin::Elsewhere;
  // The loopback address in a header is that of the load balancer's machine.
  return std::max(origin_at(client.peer), origin_at(sender.address));
}

Error method_failed(std::string_view method, const std::string& user) {
  return make_fatal(sqlstate::kInvalidAuthorization,
                    fmt::format("{} authentication failed for user \"{}\"", method, user));
}

} // namespace

bool Authenticator::is_console() const {
  return admin::is_console(client_.database);
}

bool Authenticator::is_external() const {
  return rule_ && (rule_->method == auth::HbaMethod::Ldap || rule_->method == auth::HbaMethod::Pam);
}

// As in Pgpool-II, the method password of pool_hba.conf needs no entry in pool_passwd. The server
// cannot check a client of the console or of a forced user.
bool Authenticator::server_checks_password() const {
  const bool is_pgpool_rule = rule_ && rule_->method == auth::HbaMethod::Password &&
                              services_.runtime.config().enable_pool_hba;
  const bool is_unlisted = !stored_.exists && !stored_.secret && !queried_;
  return is_pgpool_rule && is_unlisted && route_ && !route_->user;
}

void Authenticator::choose_server_key() {
  if (is_console())
    other_key_ = {services_.runtime.config().sr_check_database, client_.user, {}, {}, true};
  // A replication client's settings are checked when its own connection opens.
  else if (client_.is_replication())
    other_key_ = {client_.key.database, client_.key.user, client_.key.replication, {}};
}

void Authenticator::start(std::function<void()> on_prompt) {
  if (is_console() && admin::is_console(client_.user) &&
      peer_uid(client_, stream_.fd()) == ::geteuid()) {
    result_.console = ConsoleAccess::Admin;
    return accept();
  }
  if (const auto route = services_.runtime.route(client_.database, client_.key.user);
      route->server && !is_console())
    route_ = {route, &*route->server};
  const security::Settings& settings = services_.runtime.security();
  const TlsSession* tls = stream_.tls();
  auto rule = select_auth_rule(services_.runtime.config(), auth_type(), settings, client_,
                               tls != nullptr, services_.hba_hosts.networks());
  if (!rule) return refuse(rule.error(), rule.error().hint);
  rule_ = std::move(*rule);
  if (rule_ && rule_->client_cert != auth::ClientCert::Off) {
    const Status valid = check_client_certificate(
        *rule_, settings.ident, tls != nullptr ? tls->peer_certificate() : std::nullopt,
        client_.user, services_.runtime.config().ssl_cert_match_dns_names);
    if (!valid) return refuse(valid.error());
  }
  if (rule_) {
    look_up_secret();
  } else {
    start_without_rule();
  }
  on_prompt_ = std::move(on_prompt);
}

void Authenticator::start_without_rule() {
  if (!is_console()) return ask_server();
  if (const auto access = console_access(services_.runtime.config(), auth_type(), client_.user);
      !access)
    return refuse(access.error());
  // A console user in the password file needs no server, so the console works during an outage.
  if (services_.credentials.find(client_.user)) return look_up_secret();
  ask_server();
}

void Authenticator::look_up_secret() {
  StoredUser stored{services_.runtime.security().passwords.contains(client_.user),
                    services_.credentials.find(client_.user),
                    {}};
  const config::Config& config = services_.runtime.config();
  // An unknown database goes through the same exchange, so that only users learn which ones exist.
  if (stored.secret || is_external() || auth_type() == AuthType::Any || (!route_ && !is_console()))
    return run_method(std::move(stored));
  // A physical replication connection has no database either.
  const bool no_database = is_console() || (client_.key.replication == "true" && !route_->direct());
  const config::EffectiveAuthQuery lookup = config::effective_auth_query(
      config, no_database ? config.sr_check_database : client_.database);
  const bool console_by_identity =
      is_console() && rule_ &&
      (rule_->method == auth::HbaMethod::Peer || rule_->method == auth::HbaMethod::Cert);
  if (lookup.user.empty() || console_by_identity) {
    stored.problem = "the user has no password in pool_passwd, and auth_user is not set";
    return run_method(std::move(stored));
  }
  if (const auto error = check_auth_database(lookup.database))
    return refuse(*error, services_.runtime.pgbouncer_log() ? "" : error->detail);
  queried_ = true;
  auto answered = [this, lookup, listed = stored.exists](const Result<QueryRows>& rows) {
    Result<StoredUser> found = read_auth_query(rows, client_.user);
    if (!found) {
      log::print(log::Level::Error, log_context_of(client_), "error in auth_query: {}",
                 found.error().one_line());
      return refuse(make_fatal(sqlstate::kCannotConnectNow, "could not look up the user's password",
                               "auth_query failed.", "See the pgweir log for the cause."));
    }
    found->exists = found->exists || listed;
    const bool is_own_role = route_ && !route_->user;
    if (is_own_role && servers_of(services_, {lookup.database, lookup.user, {}, {}})->replicates())
      current_for_ = method_of_role_password(lookup, *found);
    run_method(std::move(*found));
  };
  services_.service_client.run(make_auth_query(lookup, client_.user), guard_, answered);
}

std::optional<Error> Authenticator::check_auth_database(const std::string& name) const {
  const auto unusable = [](std::string detail) {
    return make_fatal(sqlstate::kCannotConnectNow, "could not look up the user's password",
                      std::move(detail));
  };
  if (admin::is_console(name))
    return unusable(
        fmt::format("cannot use the reserved \"{}\" database as an auth_dbname.", name));
  if (!services_.runtime.route(name)->server)
    return unusable(fmt::format("authentication database \"{}\" is not configured.", name));
  if (!services_.control.state().of(name).disabled) return std::nullopt;
  return make_fatal(sqlstate::kCannotConnectNow,
                    fmt::format("authentication database \"{}\" is disabled", name));
}

void Authenticator::run_method(StoredUser stored) {
  stored_ = std::move(stored);
  if (!rule_) return run_server_method();
  using enum auth::HbaMethod;
  switch (rule_->method) {
  case Reject: return refuse(make_fatal(sqlstate::kInvalidAuthorization, "login rejected"));
  case Trust:
    if (auth_type() == AuthType::Any && route_ && !route_->user)
      return refuse(make_fatal(sqlstate::kInvalidAuthorization, "bouncer config error"),
                    "auth_type=any requires forced user");
    if (!stored_.exists &&
        trust_needs_known_user(services_.runtime.config(), auth_type(), queried_))
      return refuse(queried_ && services_.runtime.pgbouncer_errors()
                        ? make_fatal(sqlstate::kInvalidAuthorization, "no such user")
                        : method_failed("\"trust\"", client_.user),
                    stored_.problem);
    return use_stored_secret();
  case Cert: return use_stored_secret();
  case Peer: return check_peer();
  case Ldap:
  case Pam: return prompt(auth::Method::Cleartext, std::nullopt);
  case Password:
  case Md5:
  case ScramSha256: break;
  }
  const auth::Method method = password_exchange(rule_->method, stored_.secret,
                                                queried_ || services_.credentials.mostly_scram());
  if (stored_.secret && stored_.secret->kind() == auth::Secret::Kind::Md5 &&
      method == auth::Method::ScramSha256)
    stored_.problem = "SCRAM authentication failed: user has MD5 secret";
  if (stored_.secret || method != auth::Method::Cleartext) return prompt(method, stored_.secret);
  if (server_checks_password()) return prompt(method, std::nullopt);
  // Without a secret the exchange would accept any password. This one matches none.
  prompt(method, auth::Secret::from_stored(
                     auth::format_scram_verifier(services_.credentials.keys().mock(client_.user))));
}

void Authenticator::run_server_method() {
  if (stored_.secret)
    return prompt(auth::method_for(server_method_, stored_.secret), stored_.secret);
  if (server_method_ == auth::AskedMethod::Trust) return refuse_unchecked();
  if (server_method_ == auth::AskedMethod::Cleartext ||
      services_.runtime.config().allow_clear_text_frontend_auth)
    return prompt(auth::Method::Cleartext, std::nullopt);
  if (queried_) return prompt(auth::Method::ScramSha256, std::nullopt);
  refuse(make_fatal(
      sqlstate::kInvalidPassword,
      fmt::format("password authentication failed for user \"{}\"", client_.user),
      "The server requires a password, and pgweir has none for this user.",
      "Add the user to the pool_passwd file, or set auth_user or allow_clear_text_frontend_auth."));
}

void Authenticator::prompt(auth::Method method, std::optional<auth::Secret> expected) {
  const auth::Secret* untrimmed =
      expected ? services_.runtime.security().passwords.find_untrimmed(client_.user) : nullptr;
  const TlsSession* tls = stream_.tls();
  exchange_ = std::make_unique<auth::ClientAuth>(method, client_.user, std::move(expected),
                                                 services_.credentials.keys(),
                                                 tls != nullptr ? tls->channel_binding() : "");
  uses_scram_ = method == auth::Method::ScramSha256;
  if (untrimmed != nullptr) exchange_->also_accept(*untrimmed);
  message_limit_ =
      method == auth::Method::Cleartext ? kMaxClearTextMessage : auth::kMaxScramMessage;
  stream_.write_soon(as_bytes(exchange_->begin()));
  if (on_prompt_) on_prompt_();
}

void Authenticator::take(Bytes body) {
  auth::ClientAuthStep step = exchange_->step(body);
  if (step.outcome == auth::ClientAuthStep::Outcome::More)
    return stream_.write_soon(as_bytes(step.send));
  exchange_.reset();
  if (step.outcome != auth::ClientAuthStep::Outcome::Refuse) return on_password(step);
  if (uses_scram_ && step.error.sqlstate == sqlstate::kInvalidPassword &&
      services_.runtime.pgbouncer_errors()) {
    if (stored_.problem.empty()) stored_.problem = "password authentication failed";
    step.error.message = "SASL authentication failed";
  }
  refuse(step.error, stored_.problem);
}

void Authenticator::on_password(auth::ClientAuthStep& step) {
  if (is_external()) return check_external(step.clear_text);
  result_.auth_reply = std::move(step.send);
  result_.secret =
      step.clear_text.empty() ? stored_.secret : auth::Secret::from_plain(step.clear_text);
  if (!step.client_key.empty()) result_.secret->set_client_key(std::move(step.client_key));
  // Only the server can check a password for which nothing is stored.
  if (!stored_.secret) return ask_server();
  method_passed();
}

void Authenticator::check_peer() {
  const std::optional<uid_t> uid = peer_uid(client_, stream_.fd());
  if (!uid)
    return refuse(method_failed("Peer", client_.user), "the client does not use a Unix socket");
  auto named = [this](const Result<std::string>& name) {
    if (name && services_.runtime.security().ident.allows(rule_->map, *name, client_.user))
      return use_stored_secret();
    refuse(method_failed("Peer", client_.user),
           name ? fmt::format("system user \"{}\" may not log in as this user", *name)
                : name.error().one_line());
  };
  services_.threads.peer.run([uid] { return auth::system_user_name(*uid); }, guard_, named);
}

void Authenticator::check_external(const std::string& password) {
  const bool ldap = rule_->method == auth::HbaMethod::Ldap;
  if (rule_->pam_service.empty()) rule_->pam_service = services_.runtime.config().auth_pam_service;
  auto job = [ldap, password, rule = *rule_, user = client_.user,
              host = client_.is_local() ? "" : client_.peer] {
    return ldap ? auth::check_ldap(rule.ldap, user, password, kLdapTimeout)
                : auth::check_pam(rule.pam_service, user, password, host);
  };
  auto checked = [this, ldap, password](const Status& valid) {
    if (!valid)
      return refuse(method_failed(ldap ? "LDAP" : "PAM", client_.user), valid.error().one_line());
    const bool forwards =
        rule_->ldap.backend_use_passwd || services_.runtime.modes().pgbouncer.forwards_passwords;
    const bool stored =
        !forwards && stored_.secret && stored_.secret->kind() != auth::Secret::Kind::Scram;
    result_.secret = stored ? *stored_.secret : auth::Secret::from_plain(password);
    method_passed();
  };
  (ldap ? services_.threads.ldap : services_.threads.pam).run(std::move(job), guard_, checked);
}

// For the methods without a password. A verifier opens a server only with the key from another
// client's SCRAM login.
void Authenticator::use_stored_secret() {
  result_.secret = stored_.secret;
  const auth::Secret* latest = services_.credentials.latest(client_.key.target());
  if (stored_.secret && latest != nullptr && stored_form(*latest) == stored_form(*stored_.secret))
    result_.secret = *latest;
  method_passed();
}

void Authenticator::method_passed() {
  if (is_console()) return accept();
  if (route_ && route_->user && (route_->password || *route_->user != client_.user))
    use_forced_secret();
  // This is the only way to a token. A password that only the server can check does not get here.
  if (may_use_token()) result_.secret = auth::Secret::token();
  // During PAUSE the server may be restarting, so the client is admitted and the session makes the
  // check later. A replication client opens its own connection, which is a check.
  const LoginInfo* known = services_.logins.find(client_.key.target());
  if (rule_ && known != nullptr && known->ready() &&
      services_.control.state().paused(client_.database)) {
    result_.check_deferred = !client_.is_replication();
    return accept();
  }
  ask_server();
}

// The client's own secret must not reach the server under another user's name.
void Authenticator::use_forced_secret() {
  result_.secret =
      services_.credentials.for_server(client_.key.target(), services_.credentials.forced(*route_));
  fallback_ = AccessCheck::Fallback::LivePool;
}

bool Authenticator::may_use_token() const {
  return security::may_use_token(
      services_.runtime.config(), client_.key.user,
      {.trusted = rule_ && rule_->method == auth::HbaMethod::Trust,
       .forced_user = route_ && route_->user,
       .in_password_file = services_.runtime.security().passwords.contains(client_.user)});
}

void Authenticator::ask_server() {
  if (!route_ && !is_console()) return accept(); // which refuses it
  choose_server_key();
  if (const auto known = services_.access.find(services_.access.id(server_key(), result_.secret));
      known && !services_.backends.connector().has_outage())
    return use_cached(*known);
  renew_or_check(services_.runtime.loop().now());
}

void Authenticator::renew_or_check(Monotonic arrival) {
  LoginRenewal& renewal = services_.probes.renewal();
  const BackendKey& key = server_key();
  if (!services_.backends.connector().has_outage()) {
    const auto answer = renewal.renew(services_, {key, result_.secret, current_for_, arrival});
    if (answer.verdict) return use_cached(*answer.verdict);
    if (answer.is_pending)
      return renewal.wait(guard_.wrap([this, arrival] { renew_or_check(arrival); }));
  }
  auto checked = [this, &renewal](const Result<AccessVerdict>& verdict) {
    if (verdict && verdict->accepted) renewal.on_checked(services_, server_key());
    on_verdict(verdict);
  };
  check_ = std::make_unique<AccessCheck>(services_, key, result_.secret, checked, fallback_);
}

// auth_query has just read the role.
void Authenticator::use_cached(const AccessVerdict& verdict) {
  const BackendKey& key = server_key();
  if (!verdict.accepted || queried_ || !PrivilegeCheck::is_possible(services_, key))
    return on_verdict(verdict);
  auto checked = [this, verdict](bool is_withdrawn) {
    privilege_check_.reset();
    if (!is_withdrawn) return on_verdict(verdict);
    // A new login gets the server's own error.
    services_.access.forget(services_.access.id(server_key(), result_.secret));
    ask_server();
  };
  const bool uses_password = verdict.method != auth::AskedMethod::Trust;
  privilege_check_ =
      std::make_unique<PrivilegeCheck>(services_, key, result_.secret, uses_password, checked);
}

void Authenticator::on_verdict(const Result<AccessVerdict>& verdict) {
  check_.reset();
  if (!verdict) return refuse(verdict.error());
  if (verdict->waived) return accept();
  result_.verified_at = verdict->began;
  if (!verdict->accepted && !rule_ && !result_.secret) {
    server_method_ = verdict->method;
    return look_up_secret();
  }
  if (!verdict->accepted) return refuse(no_password_for_server(client_.user));
  if (verdict->method == auth::AskedMethod::Trust && server_checks_password()) {
    return refuse(
        make_fatal(sqlstate::kInvalidPassword,
                   fmt::format("password authentication failed for user \"{}\"", client_.user)),
        "the user has no password in pool_passwd, and the server does not request one");
  }
  if (verdict->method != auth::AskedMethod::Trust) {
    services_.credentials.accepted(client_.key.target(), *result_.secret, verdict->began);
  } else if (!rule_ && !stored_.secret) {
    return on_passwordless_verdict(verdict->origin);
  }
  accept();
}

// Neither pgweir nor the server has checked the client so far.
void Authenticator::on_passwordless_verdict(LoginOrigin pgweir) {
  // The server may have stopped asking for a password while the client was sending one.
  const bool has_sent_password = std::exchange(result_.secret, std::nullopt).has_value();
  if (shares_origin(client_origin(client_, stream_.fd(), services_.runtime.config()), pgweir))
    return accept();
  if (has_sent_password) return refuse_unchecked();
  server_method_ = auth::AskedMethod::Trust;
  look_up_secret();
}

void Authenticator::refuse_unchecked() {
  refuse(make_fatal(sqlstate::kInvalidPassword,
                    fmt::format("password authentication failed for user \"{}\"", client_.user),
                    "pgweir cannot check a password for this user.",
                    "See the pgweir log for the cause."),
         "the server admits pgweir without a password, which does not extend to this client. "
         "Require a password from pgweir's address in pg_hba.conf, add the user to pool_passwd, "
         "or set auth_user, auth_type or enable_pool_hba");
}

void Authenticator::accept() {
  if (!route_ && !is_console())
    return refuse(make_fatal(sqlstate::kInvalidCatalogName, "no such database: " + client_.database,
                             {}, "The [databases] section has no entry with that name."));
  if (services_.control.state().of(client_.database).disabled)
    return refuse(make_fatal(sqlstate::kCannotConnectNow,
                             fmt::format("database \"{}\" is disabled", client_.database)));
  if (is_console() && result_.console == ConsoleAccess::None) {
    const Result<ConsoleAccess> access =
        console_access(services_.runtime.config(), auth_type(), client_.user);
    if (!access) return refuse(access.error());
    result_.console = *access;
  }
  if (result_.auth_reply.empty()) wire::encode_authentication_ok(result_.auth_reply);
  done_(std::move(result_));
}

// `cause` goes only to the log, since it could reveal which users exist.
void Authenticator::refuse(Error error, std::string_view cause) {
  const std::string rule =
      rule_ && rule_->line > 0 ? fmt::format(" (rule at {}:{})", rule_->file, rule_->line) : "";

  if (!services_.runtime.pgbouncer_log()) {
    log::print(log::Level::Log, log_context_of(client_), "login failed: {}{}",
               cause.empty() ? error.message : cause, rule);
  } else {
    log::print(log::Level::Log, log_context_of(client_), "login failed: db={} user={}{}{}{}",
               client_.database, client_.user, cause.empty() ? "" : ": ", cause, rule);
  }
  done_(fail(std::move(error)));
}

void Authenticator::abandon() {
  guard_.cancel();
  check_.reset();
  privilege_check_.reset();
}

} // namespace weir::child
