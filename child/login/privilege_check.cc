#include "child/login/privilege_check.h"

#include "child/backend/internal_query.h"
#include "child/login/login_probe.h"
#include "common/base/catalog_name.h"
#include "common/base/service_settings.h"
#include "common/base/sql_literal.h"
#include "common/wire/encode.h"

namespace weir::child {

std::string privilege_condition(bool uses_password) {
  return fmt::format(
      "rolcanlogin AND datallowconn AND pg_catalog.has_database_privilege(r.oid, d.oid, 'CONNECT') "
      "AND (rolsuper OR (rolconnlimit::pg_catalog.bool AND datconnlimit::pg_catalog.bool)) {}",
      uses_password ? "AND (rolvaliduntil OPERATOR(pg_catalog.<) pg_catalog.now()) IS NOT TRUE "
                    : "");
}

std::string privilege_query(std::string_view user, std::string_view database, bool uses_password) {
  return fmt::format(
      "SELECT {}FROM pg_catalog.pg_roles r, pg_catalog.pg_database d "
      "WHERE rolname OPERATOR(pg_catalog.=) {} AND datname OPERATOR(pg_catalog.=) {}",
      privilege_condition(uses_password), sql_literal(user), sql_literal(database));
}

// A pool without connections needs no check, because the server checks the client's first one.
bool PrivilegeCheck::is_possible(const LoginServices& services, const BackendKey& key) {
  const Monotonic now = services.runtime.loop().now();
  if (!services.probes.admits_privilege_check(now)) return false;
  const int node = servers_of(services, key)->writer();
  const bool is_pooled = key.is_default() && !key.on_nodes;
  if (!is_pooled || node < 0 || services.control.state().paused(key.database)) return false;
  const BackendGroup& pool = services.backends.group(key, node);
  const bool may_be_quick = !pool.idle.empty() || (pool.total == 0 && !pool.has_requests());
  if (!may_be_quick) return false;
  services.probes.count_privilege_check(now);
  return services.backend_rows.has_connection(key, node, BackendRows::Among::AllChildren);
}

PrivilegeCheck::PrivilegeCheck(const LoginServices& services, BackendKey key,
                               std::optional<auth::Secret> secret, bool uses_password, Done done)
    : services_(services), key_(std::move(key)), secret_(std::move(secret)),
      uses_password_(uses_password), done_(std::move(done)) {
  constexpr Milliseconds kPatience{250};
  patience_.arm(kPatience);
  auto acquired = [this](std::unique_ptr<Backend> backend, const LoginFailure& failure) {
    backend != nullptr ? ask(std::move(backend)) : finish(failure.is_refusal());
  };
  request_ =
      std::make_unique<PoolRequest>(services_, key_, secret_, false, acquired, /*evictions=*/0);
  request_->start();
}

// The query outlives the check, so that a slow server costs no connection.
void PrivilegeCheck::ask(std::unique_ptr<Backend> backend) {
  const std::string_view database = database_of(backend->servers()->catalog());
  backend->prepared.erase(std::string());
  const auto borrowed = std::make_shared<std::unique_ptr<Backend>>(std::move(backend));
  auto answered = [&pool = services_.backends, borrowed,
                   report = guard_.wrap([this](bool is_withdrawn) { finish(is_withdrawn); })](
                      InternalResult& result) {
    pool.give_back(std::move(*borrowed));
    report(!result.error && result.rows != QueryRows{{"t"}});
  };
  InternalQuery::start(
      services_, **borrowed,
      wire::query_message(with_safe_path(privilege_query(key_.user, database, uses_password_))), 1,
      std::move(answered));
}

void PrivilegeCheck::finish(bool is_withdrawn) {
  guard_.cancel();
  patience_.disarm();
  request_.reset();
  services_.runtime.loop().defer(guard_.wrap([done = done_, is_withdrawn] { done(is_withdrawn); }));
}

} // namespace weir::child
