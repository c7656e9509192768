#include "child/servers/login_cache.h"

#include <algorithm>
#include <cstring>

#include "child/state/login_defaults.h"
#include "common/auth/scram.h"
#include "common/base/log.h"
#include "common/shmem/mapping.h"

namespace weir::child {
namespace {

// 0: for ever.
std::chrono::seconds unused_lifetime(const config::Config& config, const LoginInfo& info) {
  if (config.pool_idle_timeout > 0) return std::chrono::seconds(config.pool_idle_timeout);
  return info.route->server && info.route->server->automatic
             ? std::chrono::seconds(config.autodb_idle_timeout)
             : LoginCache::kUnusedLifetime;
}

void configure(LoginInfo& info, const Runtime& runtime, ServerGroups& groups) {
  info.route = runtime.route(info.target.database, info.target.user);
  info.limits = time_limits(*info.route);
  if (info.route->server || info.servers == nullptr) info.servers = groups.of(*info.route);
}

shmem::LoginFacts::Key facts_key(const Runtime& runtime, const std::string& text) {
  shmem::LoginFacts::Key key;
  std::memcpy(key.data(), auth::sha256(runtime.context().salt_seed + text).data(), sizeof key);
  return key;
}

// The key includes the change counter, so invalidate() hides all earlier records. No part but the
// last contains a zero byte.
shmem::LoginFacts::Key shared_facts_key(const Runtime& runtime, const LoginInfo& info,
                                        std::uint64_t change, const std::string& startup_set) {
  std::string text = std::to_string(change) + '\0' + info.target.database + '\0' + info.target.user;
  if (!startup_set.empty()) text += '\0' + startup_set + '\0' + info.fingerprint;
  return facts_key(runtime, text);
}

shmem::LoginFacts::Key reported_key(const Runtime& runtime, const config::Route& route) {
  return facts_key(runtime, fmt::format("reported {} {}", route.fingerprint, route.user));
}

std::string encode_facts(PairFacts facts) {
  SessionSnapshot carrier;
  carrier.pair = std::move(facts);
  std::string bytes;
  encode_snapshot(bytes, carrier);
  return bytes;
}

std::optional<PairFacts> decode_facts(const std::optional<shmem::LoginFacts::Record>& record) {
  const auto carrier = record ? decode_snapshot(as_bytes(record->facts)) : std::nullopt;
  return carrier ? carrier->pair : std::nullopt;
}

} // namespace

LoginInfo& LoginCache::entry(const DatabaseTarget& target) {
  auto& slot = logins_[target];
  if (slot == nullptr) {
    slot = LoginInfoPtr(new LoginInfo);
    slot->target = target;
    slot->checked_role_settings = role_settings_changes();
    configure(*slot, runtime_, groups_);
    if (slot->route->server && slot->route->server->automatic && !slot->servers->replicates())
      log::info("registered new auto-database: {}", target.database);
  }
  slot->used_at = runtime_.loop().now();
  return *slot;
}

const LoginInfo* LoginCache::find(const DatabaseTarget& target) const {
  const auto it = logins_.find(target);
  return it != logins_.end() ? it->second.get() : nullptr;
}

std::uint64_t LoginCache::changes() const {
  return runtime_.context().mapping->status().login_changes.load(std::memory_order_acquire);
}

std::uint64_t LoginCache::role_settings_changes() const {
  return runtime_.context().mapping->status().role_settings_changes;
}

void LoginCache::invalidate() {
  runtime_.context().mapping->status().login_changes.fetch_add(1, std::memory_order_acq_rel);
}

void LoginCache::update(LoginInfo& info, ParameterList parameters) {
  std::sort(parameters.begin(), parameters.end());
  if (parameters == info.parameters) return;
  if (!info.parameters.empty()) before_update_(info);
  info.parameters = std::move(parameters);
  info.shared_at = {};
}

void LoginCache::share_reported(const config::Route& route, ParameterList parameters) {
  PairFacts facts;
  facts.parameters = std::move(parameters);
  runtime_.context().mapping->login_facts().store(
      reported_key(runtime_, route), {0, encode_facts(std::move(facts))}, runtime_.loop().now());
}

void LoginCache::load_reported(LoginInfo& info, Monotonic verified_at) {
  if (verified_at <= info.verified_at) return;
  info.verified_at = verified_at;
  const auto facts = decode_facts(runtime_.context().mapping->login_facts().find(
      reported_key(runtime_, *info.route), runtime_.loop().now()));
  if (!facts) return;
  ParameterList parameters = info.parameters;
  for (auto& [name, value] : parameters) {
    const auto current =
        std::ranges::find(facts->parameters, name, &ParameterList::value_type::first);
    const bool is_default = name != "application_name" && info.route->connect_query.empty();
    if (current != facts->parameters.end() && (is_default || describes_server(name)))
      value = current->second;
  }
  update(info, std::move(parameters));
}

void LoginCache::forget_defaults(LoginInfo& info, std::uint64_t change) {
  info.defaults_known = false;
  info.startup_sets.clear();
  info.oldest_change = std::max(info.oldest_change, change);
  on_new_defaults_(info);
}

void LoginCache::on_new_fingerprint(LoginInfo& info, std::string_view fingerprint) {
  // A second announcement would make logins wait for the pool again.
  const bool was_announced = info.checked_change < changes();
  if (!was_announced) invalidate();
  forget_defaults(info, changes());
  info.fingerprint = role_part(fingerprint);
  info.refresh_is_due = true;
  info.no_refresh_before = {};
}

void LoginCache::share(LoginInfo& info) {
  if (!info.ready() || is_stale(info)) return;
  info.shared_at = runtime_.loop().now();
  const auto store = [&](const std::string& startup_set, const PairFacts& facts) {
    runtime_.context().mapping->login_facts().store(
        shared_facts_key(runtime_, info, info.checked_change, startup_set),
        {info.oldest_change, encode_facts(facts)}, info.shared_at);
  };
  store({}, info);
  PairFacts of_set;
  for (const auto& [startup_set, reported] : info.startup_sets) {
    of_set.parameters = reported;
    store(startup_set, of_set);
  }
}

void LoginCache::load_shared(LoginInfo& info, const std::string& startup_set) {
  if (info.check_again) return; // the shared facts are in doubt too; only the primary can tell
  const auto find_record = [&, change = changes()](const std::string& set) {
    return runtime_.context().mapping->login_facts().find(
        shared_facts_key(runtime_, info, change, set), runtime_.loop().now());
  };
  const auto record = find_record({});
  const std::optional<PairFacts> facts = decode_facts(record);
  if (!facts) return;
  if (!info.has_parameters()) {
    // There is no fingerprint to compare. Connections opened since the last change remain valid.
    if (record->oldest_change > info.oldest_change) forget_defaults(info, record->oldest_change);
    info.fingerprint = facts->fingerprint;
    info.checked_change = facts->checked_change;
  }
  ParameterList unused;
  merge(info, *facts, unused);
  if (startup_set.empty() || info.startup_sets.size() >= kMaxStartupSets) return;
  if (const auto of_set = decode_facts(find_record(startup_set)))
    info.startup_sets.emplace(startup_set, of_set->parameters);
}

void LoginCache::merge(LoginInfo& info, const PairFacts& facts, ParameterList& reported) {
  if (facts.checked_change == info.checked_change && info.fingerprint.empty())
    info.fingerprint = facts.fingerprint;
  if (facts.checked_change > info.checked_change) {
    if (facts.fingerprint != info.fingerprint) {
      forget_defaults(info, facts.checked_change);
      if (facts.from_primary) update(info, facts.parameters);
    }
    info.fingerprint = facts.fingerprint;
    info.checked_change = facts.checked_change;
  }
  if (!info.has_parameters()) {
    info.from_primary = facts.from_primary;
    info.parameters = facts.parameters;
  }
  for (const auto& parameter : facts.parameters) {
    if (std::ranges::count(info.parameters, parameter) == 0 &&
        std::ranges::count(reported, parameter.first, &ParameterList::value_type::first) == 0)
      reported.push_back(parameter);
  }
  // The other child may not have noticed the change for which this one forgot the defaults.
  const bool is_outdated = facts.checked_change < info.oldest_change;
  if (info.defaults_known || !facts.defaults_known || is_outdated) return;
  info.defaults_known = true;
  info.search_path = facts.search_path;
  info.timeouts = facts.timeouts;
  info.has_login_trigger = facts.has_login_trigger;
  info.serializable_default = facts.serializable_default;
  info.unusual_isolation = facts.unusual_isolation;
  info.repeatable_default = facts.repeatable_default;
  info.read_only_default = facts.read_only_default;
}

bool LoginCache::has_user(const std::string& user) const {
  const auto it = logins_.lower_bound({"", user});
  return it != logins_.end() && it->first.user == user;
}

bool LoginCache::needs_refresh(const LoginInfo& info) const {
  if (!info.ready() || info.check_again) return true;
  if (!is_stale(info) && !predates_role_settings(info)) return false;
  // A reload has given a host= entry another server, and has replaced its connections already.
  const bool is_rerouted = info.fingerprint.empty() && !info.servers->replicates();
  // In session pooling a session keeps its connections, and so its defaults. But pgweir enforces
  // the timeouts among them itself.
  return (info.route->shares_connections() && !is_rerouted) ||
         server_timeouts(SessionState(), info.timeouts) != ServerTimeouts();
}

void LoginCache::expire(Monotonic now, const Release& release) {
  std::erase_if(logins_, [&](const auto& entry) {
    LoginInfo& info = *entry.second;
    if (now - info.shared_at >= shmem::LoginFacts::kLifetime / 2) share(info);
    if (info.use_count() > 1) {
      info.used_at = now;
      info.refresh_is_due = needs_refresh(info) && now >= info.no_refresh_before;
      return false;
    }
    const std::chrono::seconds lifetime = unused_lifetime(runtime_.config(), info);
    const bool unused = lifetime.count() > 0 && now - info.used_at >= lifetime;
    if ((!unused && logins_.size() <= kMaxEntries) || !release(entry.first)) return false;
    if (runtime_.config().pool_idle_timeout > 0)
      log::info("cleaning up idle pool for user {} on db {} because: pool idle timeout",
                info.target.user, info.target.database);
    const bool stays_listed = runtime_.config().pool_idle_timeout == 0 && info.route->server &&
                              !info.route->server->automatic;
    if (stays_listed && expired_.size() < kMaxEntries) expired_.insert(entry.first);
    return true;
  });
}

void LoginCache::each_used_pair(const std::function<void(const DatabaseTarget&)>& visit) const {
  for (const auto& [target, info] : logins_) {
    if (info->route->server) visit(target);
  }
  for (const DatabaseTarget& target : expired_) visit(target);
}

void LoginCache::config_changed() {
  bool rerouted = false;
  for (auto& [target, info] : logins_) {
    const config::RoutePtr before = info->route;
    configure(*info, runtime_, groups_);
    if (config::compare(*before, *info->route) != config::RouteChange::Server) continue;
    // Another server may have the same role settings, and still report other parameters.
    info->fingerprint.clear();
    rerouted = true;
  }
  if (rerouted) invalidate();
  std::erase_if(expired_, [this](const DatabaseTarget& target) {
    return !runtime_.route(target.database)->server;
  });
}

} // namespace weir::child
