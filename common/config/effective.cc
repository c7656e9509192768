#include "common/config/effective.h"

#include <fmt/format.h>

#include <algorithm>
#include <initializer_list>
#include <iterator>

#include "common/config/modes.h"
#include "common/config/units.h"

namespace weir::config {
namespace {

const SectionSettings kNothingSaid;

std::int32_t narrow(std::int64_t value) {
  return static_cast<std::int32_t>(std::clamp<std::int64_t>(value, 0, kNoLimit));
}

// A size as files have it: 0 is no limit.
std::int32_t limit_of(std::int64_t size) {
  return size == 0 ? kNoLimit : narrow(size);
}

struct Levels {
  const SectionSettings& pool;
  const SectionSettings& user;
  const SectionSettings& database;
};

template <typename Table>
const SectionSettings& line_of(const Table& table, std::string_view name) {
  const auto it = table.find(name);
  return it == table.end() ? kNothingSaid : it->second;
}

Levels levels(const Config& config, std::string_view database, std::string_view user) {
  const SectionSettings* line = database_settings(config, database);
  const auto& pools = config.settings.pools;
  const SectionSettings& pool =
      pools.empty() ? kNothingSaid : line_of(pools, fmt::format("{}.{}", user, database));
  return {pool, line_of(config.settings.users, user), line != nullptr ? *line : kNothingSaid};
}

// The first level that says something, a run-time value before the file's at each.
struct LevelSize {
  std::int32_t runtime;
  std::optional<std::int64_t> in_file;
};
std::int32_t first_size(std::initializer_list<LevelSize> levels, std::int64_t general,
                        std::int32_t (*from_file)(std::int64_t)) {
  for (const LevelSize& level : levels) {
    if (level.runtime >= 0) return level.runtime;
    if (level.in_file) return from_file(*level.in_file);
  }
  return from_file(general);
}

// A limit of all of a database's or user's connections or clients: there a 0 in the file is as if
// nothing was said.
std::int32_t total(std::int32_t runtime, std::optional<std::int64_t> in_file,
                   std::int64_t general) {
  if (runtime >= 0) return runtime;
  return limit_of(in_file && *in_file > 0 ? *in_file : general);
}

bool any_pool_mode(const Config& config, bool (*matches)(PoolMode)) {
  const auto has_one = [matches](const auto& table) {
    return std::ranges::any_of(table, [matches](const auto& entry) {
      return entry.second.pool_mode && matches(*entry.second.pool_mode);
    });
  };
  const SectionTables& lines = config.settings;
  return matches(parse_enum<PoolMode>(config.pool_mode).value_or(PoolMode::Session)) ||
         has_one(lines.databases) || has_one(lines.users) || has_one(lines.pools);
}

} // namespace

const SectionSettings* database_settings(const Config& config, std::string_view database) {
  const auto& databases = config.settings.databases;
  auto it = databases.find(database);
  if (it == databases.end()) it = databases.find("*");
  return it == databases.end() ? nullptr : &it->second;
}

std::string_view pool_user(const Config& config, std::string_view database,
                           std::string_view login_user) {
  const SectionSettings* line = database_settings(config, database);
  return line != nullptr && line->user ? std::string_view(*line->user) : login_user;
}

EffectiveAuthQuery effective_auth_query(const Config& config, std::string_view database) {
  EffectiveAuthQuery lookup{config.auth_user, config.auth_query, config.auth_dbname};
  if (const SectionSettings* line = database_settings(config, database)) {
    if (line->auth_user) lookup.user = *line->auth_user;
    if (line->auth_query) lookup.query = *line->auth_query;
    if (line->auth_dbname) lookup.database = *line->auth_dbname;
  }
  if (lookup.database.empty()) lookup.database = database;
  return lookup;
}

bool lends_connections(const Config& config) {
  return any_pool_mode(config, [](PoolMode mode) { return mode != PoolMode::Session; });
}

bool has_standby_route(const Config& config) {
  const auto has_it = [](const auto& entry) { return entry.second.route == ClientRoute::Standby; };
  return config.standby_port != 0 ||
         parse_enum<ClientRoute>(config.route) == ClientRoute::Standby ||
         std::ranges::any_of(config.settings.databases, has_it) ||
         std::ranges::any_of(config.settings.users, has_it);
}

bool caches_results(const Config& config) {
  const auto caches = [](const auto& entry) { return entry.second.memory_cache_enabled == true; };
  return config.memory_cache_enabled || std::ranges::any_of(config.settings.databases, caches) ||
         std::ranges::any_of(config.settings.users, caches);
}

bool has_session_pools(const Config& config) {
  return any_pool_mode(config, [](PoolMode mode) { return mode == PoolMode::Session; });
}

EffectivePool effective_pool(const Config& config, std::string_view database, std::string_view user,
                             const RuntimeOverrides& runtime) {
  const Levels said = levels(config, database, user);
  EffectivePool pool;
  const std::optional<PoolMode> mode = said.pool.pool_mode   ? said.pool.pool_mode
                                       : said.user.pool_mode ? said.user.pool_mode
                                                             : said.database.pool_mode;
  pool.pool_mode =
      mode ? *mode : parse_enum<PoolMode>(config.pool_mode).value_or(PoolMode::Session);
  pool.pool_size = first_size({{runtime.pool.pool_size, said.pool.pool_size},
                               {runtime.user.pool_size, said.user.pool_size},
                               {runtime.database.pool_size, said.database.pool_size}},
                              config.default_pool_size, limit_of);
  pool.reserve_pool_size =
      first_size({{runtime.pool.reserve_pool_size, said.pool.reserve_pool_size},
                  {runtime.user.reserve_pool_size, said.user.reserve_pool_size},
                  {runtime.database.reserve_pool_size, said.database.reserve_pool_size}},
                 config.reserve_pool_size, narrow);
  pool.min_pool_size = first_size({{runtime.pool.min_pool_size, said.pool.min_pool_size},
                                   {runtime.database.min_pool_size, said.database.min_pool_size}},
                                  config.min_pool_size, narrow);
  pool.min_pool_size = std::min(pool.min_pool_size, pool.pool_size);
  pool.reserve_pool_timeout = config.reserve_pool_timeout;
  pool.max_db_connections = total(runtime.database.max_connections,
                                  said.database.max_db_connections, config.max_db_connections);
  pool.max_user_connections = total(runtime.user.max_connections, said.user.max_user_connections,
                                    config.max_user_connections);
  pool.query_timeout = said.user.query_timeout.value_or(config.query_timeout);
  pool.idle_transaction_timeout =
      said.user.idle_transaction_timeout.value_or(config.idle_transaction_timeout);
  pool.transaction_timeout = said.user.transaction_timeout.value_or(config.transaction_timeout);
  const std::int64_t lifetime = said.database.server_lifetime.value_or(0);
  pool.server_lifetime = lifetime > 0 ? lifetime : config.connection_max_age;
  return pool;
}

std::int32_t smallest_pool(const Config& config) {
  std::int32_t smallest = kNoLimit;
  const auto include = [&](std::string_view database, std::string_view user) {
    const EffectivePool pool = effective_pool(config, database, user);
    smallest =
        std::min({smallest, pool.pool_size, pool.max_db_connections, pool.max_user_connections});
  };
  const SectionTables& lines = config.settings;
  // A pgbouncer.ini serves only the databases that it lists.
  if (config.dialect != Dialect::PgBouncer) include({}, {});
  for (const auto& [database, settings] : lines.databases) include(database, {});
  for (const auto* table : {&lines.users, &lines.pools}) {
    for (const auto& [name, settings] : *table) {
      for (const auto& limit : {settings.pool_size, settings.max_user_connections}) {
        if (limit > 0 && limit < smallest) smallest = static_cast<std::int32_t>(*limit);
      }
    }
  }
  return smallest;
}

EffectiveClient effective_client(const Config& config, std::string_view database,
                                 std::string_view user, const RuntimeOverrides& runtime) {
  const Levels said = levels(config, database, user);
  const auto inherited = [&](auto key, auto general) {
    return (said.user.*key).value_or((said.database.*key).value_or(general));
  };
  EffectiveClient client;
  client.query_wait_timeout =
      inherited(&SectionSettings::query_wait_timeout, config.query_wait_timeout);
  const CausalMode general_mode =
      parse_enum<CausalMode>(config.causal_reads).value_or(CausalMode::Strict);
  const bool has_own_mode = said.user.causal_reads || said.database.causal_reads;
  client.causal_reads = inherited(&SectionSettings::causal_reads, general_mode);
  client.has_chosen_mode = has_own_mode || config.sources.contains("causal_reads");
  client.standby_route_causal_reads =
      client.has_chosen_mode ? client.causal_reads : CausalMode::Session;
  client.standby_port_causal_reads = has_own_mode
                                         ? client.causal_reads
                                         : parse_enum<CausalMode>(config.standby_port_causal_reads)
                                               .value_or(client.standby_route_causal_reads);
  client.transaction_routing = inherited(&SectionSettings::transaction_routing,
                                         parse_enum<TransactionRouting>(config.transaction_routing)
                                             .value_or(TransactionRouting::Split));
  client.route = inherited(&SectionSettings::route,
                           parse_enum<ClientRoute>(config.route).value_or(ClientRoute::Split));
  client.standby_fallback = inherited(&SectionSettings::standby_fallback, config.standby_fallback);
  client.read_pipelining = inherited(&SectionSettings::read_pipelining, config.read_pipelining);
  client.caches_results =
      inherited(&SectionSettings::memory_cache_enabled, config.memory_cache_enabled);
  client.client_idle_timeout = said.user.client_idle_timeout.value_or(config.client_idle_limit);
  client.max_db_client_connections =
      total(runtime.database.max_client_connections, said.database.max_db_client_connections,
            config.max_db_client_connections);
  client.max_user_client_connections =
      total(runtime.user.max_client_connections, said.user.max_user_client_connections,
            config.max_user_client_connections);
  return client;
}

namespace {

struct RuntimeKey {
  std::string_view name;
  unsigned sections;
  std::int32_t RuntimeLimits::*field;
};
constexpr unsigned kDatabases = static_cast<unsigned>(Section::Databases);
constexpr unsigned kUsers = static_cast<unsigned>(Section::Users);
constexpr unsigned kPools = static_cast<unsigned>(Section::Pools);
constexpr RuntimeKey kRuntimeKeys[] = {
    {"pool_size", kDatabases | kUsers | kPools, &RuntimeLimits::pool_size},
    {"min_pool_size", kDatabases | kPools, &RuntimeLimits::min_pool_size},
    {"reserve_pool_size", kDatabases | kUsers | kPools, &RuntimeLimits::reserve_pool_size},
    {"max_db_connections", kDatabases, &RuntimeLimits::max_connections},
    {"max_user_connections", kUsers, &RuntimeLimits::max_connections},
    {"max_db_client_connections", kDatabases, &RuntimeLimits::max_client_connections},
    {"max_user_client_connections", kUsers, &RuntimeLimits::max_client_connections},
};

std::string keys_for(unsigned section) {
  std::string text;
  for (const RuntimeKey& key : kRuntimeKeys) {
    if ((key.sections & section) != 0)
      text += fmt::format("{}{}", text.empty() ? "" : ", ", key.name);
  }
  return text;
}

Status set_runtime(unsigned section, std::string_view word, RuntimeLimits& limits) {
  const std::size_t equals = word.find('=');
  const std::string_view name = word.substr(0, equals);
  const auto* key =
      std::find_if(std::begin(kRuntimeKeys), std::end(kRuntimeKeys), [&](const RuntimeKey& k) {
        return k.name == name && (k.sections & section) != 0;
      });
  if (key == std::end(kRuntimeKeys))
    return invalid_setting(fmt::format("unknown limit \"{}\"", name.substr(0, 63)),
                           fmt::format("Valid limits are {}.", keys_for(section)));
  const auto value =
      equals == std::string_view::npos ? std::nullopt : parse_integer(word.substr(equals + 1), "");
  if (!value || *value < -1 || *value > kNoLimit) {
    return invalid_setting(fmt::format("{} must be a number from -1 to {}", key->name, kNoLimit),
                           "-1 restores the configured value, and 0 blocks new connections.");
  }
  limits.*key->field = static_cast<std::int32_t>(*value);
  return {};
}

} // namespace

Status parse_runtime_limits(Section section, std::string_view text, RuntimeLimits& limits) {
  constexpr std::string_view kBlanks = " \t";
  const auto bit = static_cast<unsigned>(section);
  std::size_t begin = text.find_first_not_of(kBlanks);
  if (begin == std::string_view::npos)
    return invalid_setting("no limit is specified",
                           fmt::format("Use name=value. Valid limits are {}.", keys_for(bit)));
  RuntimeLimits parsed = limits;
  while (begin != std::string_view::npos) {
    const std::size_t end = text.find_first_of(kBlanks, begin);
    WEIR_TRY(set_runtime(bit, text.substr(begin, end - begin), parsed));
    begin = text.find_first_not_of(kBlanks, end);
  }
  limits = parsed;
  return {};
}

} // namespace weir::config
