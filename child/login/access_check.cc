#include "child/login/access_check.h"

#include <algorithm>
#include <utility>

#include "child/backend/server_log.h"
#include "child/state/login_defaults.h"
#include "common/base/sqlstate.h"

namespace weir::child {
namespace {

// How long a check waits for an identical one before it opens its own connection.
constexpr Milliseconds kClaimPatience{500};

// What the server checks after, or as part of, the connection limits.
constexpr std::string_view kMayConnectQuery =
    "SELECT rolcanlogin AND datallowconn AND has_database_privilege(r.oid, d.oid, 'CONNECT') "
    "AND (rolsuper OR (rolconnlimit <> 0 AND datconnlimit <> 0)) "
    "FROM pg_roles r, pg_database d WHERE rolname = $1 AND datname = $2";

} // namespace

AccessCheck::AccessCheck(const LoginServices& services, BackendKey key,
                         std::optional<auth::Secret> secret, Done done, Fallback fallback)
    : services_(services), key_(std::move(key)), secret_(std::move(secret)), fallback_(fallback),
      id_(services.access.id(key_, secret_)), began_(services.runtime.loop().now()),
      done_(std::move(done)) {
  poll_.set(services.runtime.loop(), [this] { poll(); });
  poll();
}

int AccessCheck::node_to_ask() const {
  if (services_.control.state().paused(key_.database) && !key_.on_nodes)
    return -1; // the pool makes it wait
  const ServerGroupPtr servers = servers_of(services_, key_);
  return key_.replication.empty() ? servers->login_node() : servers->writer();
}

void AccessCheck::poll() {
  if (const auto verdict = services_.access.find(id_); verdict && probe_ == nullptr)
    return finish(*verdict);
  if (const Error* refusal = services_.access.refusal(id_, began_);
      refusal != nullptr && probe_ == nullptr)
    return fallback_ == Fallback::LivePool && pool_lives() ? admit_to_pool()
                                                           : finish(fail(*refusal));
  const bool takes_waiver = fallback_ == Fallback::LivePool || (secret_ && secret_->is_token());
  if (takes_waiver && probe_ == nullptr && services_.access.is_waived(id_) && pool_lives())
    return admit_to_pool();
  const auto waited = services_.runtime.loop().now() - began_;
  poll_.arm(std::clamp<Monotonic::duration>(waited / 4, Milliseconds(2), Milliseconds(100)));
  const int node = node_to_ask();
  if (node == asked_node_) return;
  stop();
  if (node >= 0) {
    claim_ = services_.access.claim_probe(id_, waited >= kClaimPatience);
    if (claim_ == nullptr) return;
  }
  asked_node_ = node;
  if (node < 0) return ask_pool();
  slot_ = services_.service_client.budget().request(
      ledger::ServiceUse::Login, services_.runtime.loop().now(), [this] { open_probe(); });
}

bool AccessCheck::pool_lives() const {
  return key_.is_default() && services_.backend_rows.has_connection(
                                  key_, node_to_ask(), BackendRows::Among::AllChildren);
}

void AccessCheck::admit_to_pool() {
  finish(AccessVerdict{.accepted = true, .began = began_, .waived = true});
}

void AccessCheck::open_probe() {
  if (slot_->state() != ledger::ServiceSlot::State::Granted) return;
  probe_ = std::make_unique<UnpooledConnection>(
      services_, *asked_node_, key_, secret_, std::nullopt,
      [this](const LoginFailure* failure) { on_probe_login(failure); });
}

void AccessCheck::on_probe_login(const LoginFailure* failure) {
  if (failure == nullptr) return compare_defaults();
  slot_.reset(); // the next step may need a service connection itself
  if (failure->kind != LoginFailure::Kind::NeedPassword)
    log_server_closed(services_.runtime, probe_->backend(),
                      log_server_failure(services_.runtime, probe_->backend(), *failure));
  if (failure->is_refusal()) return conclude(probe_->backend(), failure);
  if (failure->kind == LoginFailure::Kind::Saturated && failure->authenticated)
    return check_connection_limit(failure->error);
  ask_pool();
}

// A role that was dropped and created again on the server logs in, but the pooled connections still
// belong to the old role.
void AccessCheck::compare_defaults() {
  const LoginInfo* info = services_.logins.find(key_.target());
  if (info == nullptr || info->fingerprint.empty() || services_.logins.is_stale(*info) ||
      !key_.replication.empty() || key_.on_nodes || !services_.cluster.is_primary(*asked_node_))
    return close_probe();
  probe_->query(ask_fingerprint(key_.user), {},
                [this, known = QueryRows{{info->fingerprint}}](const InternalResult& result) {
                  if (!result.error && result.rows != known) services_.logins.invalidate();
                  close_probe();
                });
}

// The verdict is recorded afterwards, so that no pooled connection has to compete with the probe
// for a slot.
void AccessCheck::close_probe() {
  probe_->terminate([this] { conclude(probe_->backend(), nullptr); });
}

void AccessCheck::conclude(const Backend& backend, const LoginFailure* failure) {
  const bool may_waive =
      failure != nullptr && (failure->kind == LoginFailure::Kind::NoToken ||
                             (failure->is_wrong_password() && fallback_ == Fallback::LivePool));
  if (may_waive && pool_lives()) {
    services_.access.waive(id_, began_);
    return admit_to_pool();
  }
  if (const auto verdict = services_.access.record(key_, secret_, backend, failure))
    return finish(*verdict);
  if (backend.node() != node_to_ask()) return stop(); // the next poll asks the right node
  if (failure != nullptr && !key_.replication.empty() && services_.runtime.pgbouncer_errors())
    return finish(
        fail(make_fatal(sqlstate::kInvalidAuthorization, "login failed", failure->error.message)));
  if (failure != nullptr) return finish(fail(failure->error));
  finish(fail(
      make_fatal(sqlstate::kCannotConnectNow, "the login cannot be checked without the primary",
                 "The primary requires a password for this user, and the standby does not.")));
}

// The credentials are right, but a connection limit is reached. That is normal when the pool uses
// up the limit.
void AccessCheck::check_connection_limit(const Error& refusal) {
  const std::string& user = services_.credentials.service_user();
  const auto route = config::database_route(services_.runtime.config(), key_.database);
  if (user.empty() || !key_.is_default() || !route || route->direct()) return ask_pool();
  ServiceQuery query{{services_.runtime.config().sr_check_database, user, {}, {}, true},
                     std::string(kMayConnectQuery),
                     {key_.user, route->dbname}};
  services_.service_client.run(std::move(query), guard_,
                               [this, refusal](const Result<QueryRows>& rows) {
                                 if (!rows) return ask_pool();
                                 if (*rows != QueryRows{{"t"}}) return finish(fail(refusal));
                                 conclude(probe_->backend(), nullptr);
                               });
}

void AccessCheck::ask_pool() {
  probe_.reset();
  claim_.reset();
  auto done = [this](std::unique_ptr<Backend> backend, const LoginFailure& failure) {
    if (backend != nullptr) {
      conclude(*backend, nullptr);
      services_.backends.give_back(std::move(backend));
    } else if (failure.kind == LoginFailure::Kind::NeedPassword) {
      finish(AccessVerdict{false, failure.method, began_});
    } else {
      finish(fail(failure.error));
    }
  };
  pooled_ = std::make_unique<PoolRequest>(services_, key_, secret_, true, done);
  pooled_->start();
}

void AccessCheck::stop() {
  guard_.cancel();
  pooled_.reset();
  probe_.reset();
  slot_.reset();
  claim_.reset();
  asked_node_.reset();
}

void AccessCheck::finish(Result<AccessVerdict> result) {
  stop();
  poll_.disarm();
  services_.runtime.loop().defer(
      guard_.wrap([done = done_, result = std::move(result)] { done(result); }));
}

} // namespace weir::child
