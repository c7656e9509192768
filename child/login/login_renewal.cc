#include "child/login/login_renewal.h"

#include <utility>

#include "child/login/login_probe.h"
#include "child/login/renewal_query.h"
#include "child/state/login_defaults.h"
#include "common/base/ascii.h"
#include "common/base/catalog_name.h"
#include "common/base/log.h"
#include "common/base/text.h"
#include "common/shmem/mapping.h"

namespace weir::child {
namespace {

// The query of each child may need a login itself, so a few pools are cheaper to probe.
std::size_t least_pools(const LoginServices& services) {
  return 4 + static_cast<std::size_t>(services.runtime.context().mapping->children());
}

bool is_renewable(const LoginServices& services, const BackendKey& key) {
  const config::Config& config = services.runtime.config();
  const bool is_enabled = config.login_cache_ttl > 0 && config.login_cache_grace > 0 &&
                          !services.credentials.service_user().empty();
  // A certificate can expire or be revoked.
  if (!is_enabled || !key.is_default() || !config.server_tls_cert_file.empty()) return false;
  const ServerGroupPtr servers = servers_of(services, key);
  return servers->replicates() && servers->writer() >= 0 &&
         deciding_node(services, key) == servers->writer();
}

bool has_current_password(const LoginServices& services, const LoginRenewal::Request& request,
                          const AccessVerdict& verdict) {
  if (!verdict.accepted || verdict.method == auth::AskedMethod::Trust) return true;
  return verdict.method == request.current_for ||
         services.access.is_password_current(request.key.user, request.secret, verdict.method);
}

// As in LoginProbe::compare_defaults(), which also knows what to do about a difference.
bool has_other_defaults(const LoginServices& services, const BackendKey& key,
                        std::string_view current) {
  const LoginInfo* info = services.logins.find(key.target());
  return info != nullptr && !info->fingerprint.empty() && role_part(info->fingerprint) != current;
}

std::string obstacle_in(const Result<QueryRows>& rows) {
  if (!rows) return rows.error().one_line();
  const bool has_text = rows->size() == 1 && rows->front().size() == 1;
  return (has_text ? rows->front()[0] : std::nullopt)
      .value_or("a query could miss a refusal under this server's configuration");
}

} // namespace

LoginRenewal::Answer LoginRenewal::renew(const LoginServices& services, const Request& request) {
  const bool has_same_nodes = nodes_epoch_ == services.cluster.nodes().epoch;
  if (stamp_.empty() || !has_same_nodes || !is_renewable(services, request.key)) return {};
  const auto verdict =
      services.access.find_renewable(services.access.id(request.key, request.secret));
  if (!verdict || verdict->began <= unchanged_since_ ||
      !has_current_password(services, request, *verdict))
    return {};
  const Pool* pool = use_pool(services, request.key);
  if (pool == nullptr) return {};

  const Milliseconds ttl(services.runtime.config().login_cache_ttl);
  if (pool->asked_at < request.arrival && pool->used_at - pool->asked_at >= ttl) {
    ask(services);
    return {std::nullopt, patience_.armed()};
  }
  // A reload may have given the pool another database since the query, but not since the verdict.
  const bool is_admitted = !pool->role_part.empty() && pool->asked_at >= verdict->began;
  if (!is_admitted || has_other_defaults(services, request.key, pool->role_part)) return {};
  return {verdict};
}

void LoginRenewal::on_checked(const LoginServices& services, const BackendKey& key) {
  if (!is_renewable(services, key) || use_pool(services, key) == nullptr) return;
  const bool has_begun = !stamp_.empty() && nodes_epoch_ == services.cluster.nodes().epoch;
  if (!has_begun && pools_.size() >= least_pools(services)) ask(services);
}

// Null if the query cannot include the pool. An encoding could turn another name into a namesake.
LoginRenewal::Pool* LoginRenewal::use_pool(const LoginServices& services, const BackendKey& key) {
  if (!is_ascii(key.user) || !is_ascii(database_of(servers_of(services, key)->catalog())))
    return nullptr;
  const Monotonic now = services.runtime.loop().now();
  const DatabaseTarget target = key.target();
  if (pools_.size() >= LoginCache::kMaxEntries && !pools_.contains(target))
    pools_.erase(pools_.begin());
  Pool& pool = pools_[target];
  pool.used_at = now;
  return &pool;
}

// Asks about the pools for which the last answer has expired.
void LoginRenewal::ask(const LoginServices& services) {
  const Monotonic now = services.runtime.loop().now();
  if (is_asking_ || now < no_query_before_) return;
  const config::Config& config = services.runtime.config();
  const Milliseconds ttl(config.login_cache_ttl);
  const Monotonic oldest_use = now - ttl - std::chrono::seconds(config.login_cache_grace);
  std::erase_if(pools_, [&](const auto& one) { return one.second.used_at < oldest_use; });
  if (nodes_epoch_ != services.cluster.nodes().epoch) stamp_.clear();
  nodes_epoch_ = services.cluster.nodes().epoch;

  std::vector<DatabaseTarget> asked;
  std::vector<DatabaseTarget> logins;
  for (const auto& [target, pool] : pools_) {
    if (now - pool.asked_at < ttl) continue;
    const ServerGroupPtr servers = servers_of(services, {target.database, target.user, {}, {}});
    asked.push_back(target);
    logins.push_back({std::string(database_of(servers->catalog())), target.user});
  }
  ServiceQuery query{{config.sr_check_database, services.credentials.service_user(), {}, {}, true},
                     renewal_query(logins),
                     {},
                     ledger::ServiceUse::Lookup};
  // A pooler has its own rules for logins.
  query.behind_pooler = "SELECT 'the server is a pooler'";
  // A missing privilege should not cause an error in the server's log.
  if (stamp_.empty()) query.if_empty = std::exchange(query.sql, kLacksRenewalPrivilege);
  is_asking_ = true;
  patience_.set(services.runtime.loop(), [this] { wake_waiters(); });
  patience_.arm(kPatience);
  services.service_client.run(
      std::move(query), guard_,
      [this, &services, asked = std::move(asked), now](const Result<QueryRows>& rows) {
        is_asking_ = false;
        patience_.disarm();
        on_answer(services, asked, now, rows);
        wake_waiters();
      });
}

void LoginRenewal::on_answer(const LoginServices& services,
                             const std::vector<DatabaseTarget>& asked, Monotonic asked_at,
                             const Result<QueryRows>& rows) {
  const Monotonic now = services.runtime.loop().now();
  const bool is_usable = rows && rows->size() == 1 && rows->front().size() == 2 && rows->front()[0];
  if (!is_usable) {
    stamp_.clear();
    no_query_before_ = now + kPauseIfUnusable;
    if (!std::exchange(has_logged_, true))
      log::info("login checks cannot be renewed together, so each pool needs its own: {}; see "
                "\"Many pools\" in doc/reference/security.md",
                obstacle_in(rows));
    return;
  }
  const auto& row = rows->front();
  if (std::exchange(stamp_, *row[0]) != *row[0]) {
    unchanged_since_ = now;
    // A probe would notice new defaults in postgresql.conf, but a pool's own login does not.
    services.logins.invalidate();
  }
  std::string_view lines = row[1] ? std::string_view(*row[1]) : "";
  for (const DatabaseTarget& target : asked) {
    const std::string_view line = take_until(lines, '\n');
    if (const auto pool = pools_.find(target); pool != pools_.end())
      pool->second = {pool->second.used_at, asked_at, std::string(line)};
  }
}

void LoginRenewal::wake_waiters() {
  for (const std::function<void()>& ready : std::exchange(waiters_, {})) ready();
}

} // namespace weir::child
