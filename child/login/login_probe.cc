#include "child/login/login_probe.h"

#include <algorithm>
#include <utility>

#include "child/backend/server_log.h"
#include "child/login/privilege_check.h"
#include "child/state/login_defaults.h"
#include "common/base/catalog_name.h"
#include "common/base/sqlstate.h"
#include "common/shmem/mapping.h"
#include "common/wire/encode.h"

namespace weir::child {

int deciding_node(const LoginServices& services, const BackendKey& key) {
  if (services.control.state().paused(key.database) && !key.on_nodes) return -1;
  const ServerGroupPtr servers = servers_of(services, key);
  return key.replication.empty() ? servers->login_node() : servers->writer();
}

Error login_needs_primary() {
  return make_fatal(sqlstate::kCannotConnectNow, "the login cannot be checked without the primary",
                    "The primary requires a password for this user, and the standby does not.");
}

LoginProbe::LoginProbe(const LoginServices& services, BackendKey key,
                       std::optional<auth::Secret> secret, int node)
    : services_(services), key_(std::move(key)), secret_(std::move(secret)), node_(node),
      id_(services.access.id(key_, secret_)) {
  poll_.arm(Milliseconds(0));
}

bool LoginProbe::is_overdue(Milliseconds patience) const {
  return has_ended() ? state_ == State::Unanswered : now() - began_ >= patience;
}

bool LoginProbe::is_spent() const {
  constexpr Milliseconds kRest{500};
  return has_ended() && (state_ != State::Unanswered || now() - ended_ >= kRest);
}

bool LoginProbe::notify_first(std::function<void()> ended) {
  if (on_end_) return false;
  on_end_ = std::move(ended);
  return true;
}

bool LoginProbe::is_misdirected() const {
  return servers_of(services_, key_) != servers_ || deciding_node(services_, key_) != node_;
}

void LoginProbe::poll() {
  shmem::LoginVerdicts& claims = services_.runtime.context().mapping->login_verdicts();
  poll_.arm(
      std::clamp<Monotonic::duration>((now() - began_) / 4, Milliseconds(2), Milliseconds(100)));
  if (has_claim_) claims.renew(id_, now());
  if (borrowed_ == nullptr && is_misdirected()) return finish(State::Answered);
  // The server may have room again before the pool has.
  constexpr Milliseconds kPoolPatience{3000};
  if (request_ != nullptr && now() - connection_->backend().connected_at >= kPoolPatience)
    return finish(State::Unanswered);
  if (state_ != State::Queued) return;
  if (services_.access.find(id_, began_)) return finish(State::Answered);
  if (slot_ != nullptr || !services_.probes.has_room(servers_)) return;
  has_claim_ = claims.claim(id_, now());
  if (!has_claim_ && services_.runtime.config().login_cache_ttl > 0) return;
  slot_ = services_.service_client.budget().request(ledger::ServiceUse::Login, now(),
                                                    [this] { open(); });
}

void LoginProbe::open() {
  if (slot_->state() != ledger::ServiceSlot::State::Granted) return;
  state_ = State::Running;
  connection_ = std::make_unique<UnpooledConnection>(
      services_, node_, key_, secret_, std::nullopt,
      [this](const LoginFailure* failure) { on_login(failure); });
}

void LoginProbe::on_login(const LoginFailure* failure) {
  if (failure == nullptr) return compare_defaults();
  failure_ = *failure;
  slot_.reset(); // the next step may need a service connection itself
  const Backend& backend = connection_->backend();
  if (failure->kind != LoginFailure::Kind::NeedPassword)
    log_server_closed(services_.runtime, backend,
                      log_server_failure(services_.runtime, backend, *failure));
  if (failure->is_refusal()) return conclude(failure);
  const bool only_lacks_slot =
      failure->kind == LoginFailure::Kind::Saturated && failure->authenticated;
  only_lacks_slot&& key_.is_default() ? check_privileges() : finish(State::Unanswered);
}

// A role that was dropped and created again on the server logs in, but the pooled connections still
// belong to the old role.
void LoginProbe::compare_defaults() {
  if (node_ != servers_->writer() || !key_.replication.empty() || key_.on_nodes) return close();
  const ReportedParameters& reported = connection_->backend().parameters;
  if (key_.is_default())
    services_.logins.share_reported(*route_, {reported.begin(), reported.end()});
  const LoginInfo* info = services_.logins.find(key_.target());
  if (info == nullptr || info->fingerprint.empty() || services_.logins.is_stale(*info))
    return close();
  const bool has_pool_settings = key_.is_default() && route_->connect_query.empty();
  auto compare = [this, has_pool_settings,
                  known = info->fingerprint](const InternalResult& result) {
    const std::string found = only_value(result.rows);
    const bool is_same = has_pool_settings ? found == known : role_part(found) == role_part(known);
    if (!result.error && !is_same) services_.logins.invalidate();
    close();
  };
  connection_->query_qualified(ask_fingerprint(key_.user), compare);
}

// The verdict is recorded afterwards, so that no pooled connection has to compete with the probe
// for a slot.
void LoginProbe::close() {
  connection_->terminate([this] { conclude(nullptr); });
}

// What the server checks after, or as part of, the connection limits.
std::string LoginProbe::privilege_query() const {
  return child::privilege_query(key_.user, database_of(servers_->catalog()), false);
}

// The credentials are right, but a connection limit is reached. That is normal when the pool uses
// up the limit. As a lookup, the query does not make room on a full server.
void LoginProbe::check_privileges() {
  const std::string& user = services_.credentials.service_user();
  if (user.empty() || !servers_->replicates()) return ask_on_pooled_connection();
  const BackendKey login{services_.runtime.config().sr_check_database, user, {}, {}, true};
  services_.service_client.run({login, privilege_query(), {}, ledger::ServiceUse::Lookup}, guard_,
                               [this](const Result<QueryRows>& rows) {
                                 rows ? on_privileges(*rows) : ask_on_pooled_connection();
                               });
}

// It takes its turn like a client's statement, and the connection stays in the pool.
void LoginProbe::ask_on_pooled_connection() {
  if (!services_.backend_rows.has_connection(key_, node_, BackendRows::Among::AllChildren))
    return finish(State::Unanswered);
  auto ask = [this](std::unique_ptr<Backend> backend, const LoginFailure& /*failure*/) {
    request_.reset();
    if (backend == nullptr) return finish(State::Unanswered);
    borrowed_ = std::move(backend);
    InternalQuery::start(services_, *borrowed_,
                         wire::query_message(with_safe_path(privilege_query())), 1,
                         [this](InternalResult& result) {
                           services_.backends.give_back(std::move(borrowed_));
                           result.error || result.rows.empty() ? finish(State::Unanswered)
                                                               : on_privileges(result.rows);
                         });
  };
  request_ = std::make_unique<PoolRequest>(services_, key_, secret_, false, ask, /*evictions=*/0);
  request_->start();
}

void LoginProbe::on_privileges(const QueryRows& rows) {
  failure_.kind = LoginFailure::Kind::Refused;
  conclude(rows == QueryRows{{"t"}} ? nullptr : &failure_);
}

void LoginProbe::conclude(const LoginFailure* failure) {
  if (is_misdirected()) return finish(State::Answered);
  if (services_.access.record(key_, secret_, connection_->backend(), failure))
    return finish(State::Answered);
  if (failure == nullptr)
    failure_ = {.kind = LoginFailure::Kind::Refused, .error = login_needs_primary()};
  finish(State::Refused);
}

void LoginProbe::finish(State state) {
  state_ = state;
  ended_ = now();
  poll_.disarm();
  guard_.cancel();
  request_.reset();
  connection_.reset();
  slot_.reset();
  release_claim();
  if (on_end_) services_.runtime.loop().defer(on_end_);
}

void LoginProbe::release_claim() {
  if (std::exchange(has_claim_, false))
    services_.runtime.context().mapping->login_verdicts().release(id_);
}

std::shared_ptr<LoginProbe> LoginProbes::join(const LoginServices& services, const BackendKey& key,
                                              const std::optional<auth::Secret>& secret, int node) {
  std::shared_ptr<LoginProbe>& probe = probes_[{services.access.id(key, secret).tag, node}];
  if (probe == nullptr || probe->is_spent())
    probe = std::make_shared<LoginProbe>(services, key, secret, node);
  return probe;
}

bool LoginProbes::has_room(const ServerGroupPtr& servers) const {
  return std::ranges::count_if(
             probes_, [&](const auto& one) { return one.second->runs_on(servers); }) < kMaxPerGroup;
}

void LoginProbes::sweep() {
  std::erase_if(probes_, [](const auto& one) {
    return one.second->is_spent() || (one.second.use_count() == 1 && one.second->is_speculative());
  });
}

} // namespace weir::child
