#include "child/login/pool_request.h"

#include <utility>

#include "child/pool/leases.h"
#include "child/pool/limit_errors.h"
#include "common/base/sqlstate.h"

namespace weir::child {

PoolRequest::PoolRequest(const LoginServices& services, const BackendKey& key,
                         const std::optional<auth::Secret>& secret, bool fresh, Done done,
                         std::optional<std::uint8_t> evictions)
    : services_(services), key_(key), secret_(secret), fresh_(fresh), evictions_(evictions),
      done_(std::move(done)),
      timeout_(services.runtime.route(key.database, key.user)->client.query_wait_timeout),
      deadline_(services.runtime.loop().now() +
                std::chrono::seconds(timeout_ > 0 ? timeout_ : 86400)) {}

PoolRequest::~PoolRequest() {
  if (done_) services_.backends.withdraw(*this);
}

void PoolRequest::start() {
  const ServerGroupPtr servers = servers_of(services_, key_);
  int node = servers->writer();
  if (node < 0 && key_.replication.empty()) node = servers->login_node();
  if (node < 0 && services_.cluster.nothing_reachable() &&
      !services_.control.state().paused(key_.database))
    return fail(nothing_is_reachable(services_.cluster.nodes()));
  if (node < 0)
    return wait_for_node(make_fatal(
        sqlstate::kCannotConnectNow, "no server can be reached",
        refused_primary_or(services_.cluster.nodes(), "No node is known to be usable.")));
  AcquireRequest request;
  request.key = &key_;
  request.node = node;
  request.secret = &secret_;
  request.fresh = fresh_;
  request.evictions = evictions_;
  request.may_wait = true;
  request.deadline = deadline_;
  BackendCache::Acquired acquired = services_.backends.acquire(request, *this);
  if (acquired.failure) return on_backend_failed(node, *acquired.failure);
  if (acquired.backend != nullptr) on_backend(std::move(acquired.backend));
}

void PoolRequest::wait_for_node(Error reason) {
  if (services_.runtime.loop().now() < deadline_) return retry_.arm(Milliseconds(200));
  reason.sqlstate = sqlstate::kCannotConnectNow;
  if (reason.hint.empty()) reason.hint = "See the pgweir log for the state of each node.";
  fail(std::move(reason));
}

void PoolRequest::on_backend(std::unique_ptr<Backend> backend) {
  std::exchange(done_, nullptr)(std::move(backend), {});
}

void PoolRequest::on_backend_failed(int node, const AcquireFailure& failure) {
  if (failure.kind == AcquireFailure::Kind::NoRoom) return fail(no_room_in_ledger());
  if (failure.kind != AcquireFailure::Kind::Login) {
    Error error = no_connection_in_time(
        failure.limit, {key_.database, key_.user, node}, services_.runtime.config(),
        services_.backends.leases().overrides_for(key_.database, key_.user), timeout_);
    const bool pools_sessions =
        !services_.runtime.route(key_.database, key_.user)->shares_connections();
    return fail(with_holders(std::move(error), failure.holders, pools_sessions));
  }
  const LoginFailure& login = failure.login;
  // In PgBouncer, the first clients of a pool wait for its server until client_login_timeout.
  const bool stays = std::exchange(has_waited_, true) &&
                     services_.runtime.modes().pgbouncer.first_logins_outlast_outage &&
                     !services_.access.was_answered(services_.access.id(key_, std::nullopt));
  if (login.is_outage() && (!failure.give_up || stays)) return wait_for_node(login.error);
  std::exchange(done_, nullptr)(nullptr, login);
}

void PoolRequest::fail(Error error) {
  std::exchange(done_, nullptr)(nullptr, {.error = std::move(error)});
}

} // namespace weir::child
