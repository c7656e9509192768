#include "child/session/reads/cache_access.h"

#include <array>
#include <bit>

#include "child/read/read_shape.h"
#include "child/state/server_timeouts.h"

namespace weir::child {
namespace {

template <typename Number> void add_key_number(std::string& key, Number number) {
  const auto bytes = std::bit_cast<std::array<char, sizeof(Number)>>(number);
  key.append(bytes.data(), bytes.size());
}

// With its length, so that no two lists of fields give the same key.
void add_key_field(std::string& key, std::string_view field) {
  add_key_number(key, static_cast<std::uint32_t>(field.size()));
  key += field;
}

void add_key_count(std::string& key, std::size_t count) {
  add_key_number(key, static_cast<std::uint32_t>(count));
}

// Clients give the same statement different names. A server keeps the literals and columns that it
// found at the Parse, so the settings and the catalog of that moment count too.
bool add_key_prepared(const Batch& batch, std::string& key) {
  constexpr std::size_t kTagAndLength = 5;
  const PreparedStatement& statement = *batch.items.front().statement;
  if (!statement.settings || statement.parse_message.empty()) return false;
  // Only the normal path records the columns that the client learns first.
  const bool learns_columns = statement.shape == 0 && ReadShape(batch).is_described();
  if (learns_columns) return false;
  const std::size_t name_size = statement.name.size() + 1;
  key += 'B';
  add_key_number(key, statement.under.catalog);
  add_key_number(key, statement.shape);
  add_key_field(key, *statement.settings);
  add_key_field(key, std::string_view(statement.parse_message).substr(kTagAndLength + name_size));
  key += as_text(batch.bytes.subspan(kTagAndLength + 1 + name_size));
  return true;
}

} // namespace

std::uint64_t query_string_key(std::string_view database, std::string_view text) {
  return shmem::written_key(database, text);
}

bool CacheAccess::has_unknown_state() const {
  const auto is_outdated = [this](const Backend& held) { return has_outdated_defaults(held); };
  const bool settings_are_pending = state_.leaves_out() || parameters_.is_invalidated();
  const bool login_has_changed = client_.is_rerouted() || connections_.find(is_outdated) != nullptr;
  return settings_are_pending || login_has_changed || !parsing_.is_standard() ||
         writes_.has_suspects();
}

// The server would end a connection that looks idle while its client is served from the cache.
bool CacheAccess::needs_server_activity() const {
  if (connections_.empty()) return false;
  const ServerTimeouts limits = server_timeouts(state_, client_.login->timeouts);
  return (transaction_.node() >= 0 ? limits.idle_in_transaction : limits.idle_session).count() > 0;
}

std::string_view CacheAccess::objection() const {
  if (client_.causal_mode() == config::CausalMode::Strict || causal_.min_lsn() != 0)
    return "the session uses causal_reads = strict or pgweir.min_lsn";
  if (!effects_.idle() || listen_.active() || client_.identity.is_replication())
    return "the session has state on a server, such as a temporary table or a lock";
  if (transaction_.status() == 'E' || transaction_.lost() || !writes_.has_only_read())
    return "the transaction has written, taken a lock or failed";
  if (!transaction_.idle() && effects_.ran_excused_code())
    return "the transaction has called a function that pgweir has not analyzed";
  if (!router_.takes_new_snapshot()) return "the transaction is not READ COMMITTED";
  if (has_unknown_state()) return "the session's settings are not all known";
  if (needs_server_activity()) return "the server has an idle timeout for the session's connection";
  if (client_.servers->is_out_of_touch())
    return "this proxy has lost contact with the other members";
  return {};
}

std::string CacheAccess::explain(std::string_view text) const {
  if (!client_.route().client.caches_results) return {};
  const lb::Cacheability& statement = parsing_.resolve(parsing_.parse(text)).cacheability;
  const lb::CacheHint hint = lb::read_cache_hint(text);
  std::string why(objection());
  if (client_.policy().matches_primary_pattern(text))
    why = "it matches primary_routing_query_pattern_list";
  if (!lb::may_cache(statement.bar, hint))
    why = hint == lb::CacheHint::Never ? "it has the hint NO QUERY CACHE" : lb::explain(statement);
  if (!why.empty()) return "query cache: not cached, because " + why;
  if (const auto* positions = client_.servers->positions();
      positions != nullptr && positions->unavailable())
    return "query cache: can be cached, but only the primary's results are stored, because "
           "sr_check_user cannot read WAL positions";
  return "query cache: can be cached";
}

void CacheAccess::add_session(std::string& key) const {
  const BackendKey& login = client_.identity.key;
  add_key_field(key, login.database);
  add_key_field(key, login.user);
  add_key_number(key, client_.route().results_key);
  add_key_number(key, client_.login->oldest_change); // stands for ALTER ROLE ... SET
  add_key_count(key, login.fixed.size());
  for (const auto& [name, value] : login.fixed) {
    add_key_field(key, name);
    add_key_field(key, value);
  }
  const StateImage* image = sync_.image().get();
  add_key_count(key, image != nullptr ? image->settings.size() : 0);
  if (image != nullptr) {
    for (const StateImage::Setting& setting : image->settings) add_key_field(key, setting.replay);
  }
  add_key_count(key, state_.has_local() ? state_.block().size() : 0);
  if (state_.has_local()) {
    for (const std::string& statement : state_.block()) add_key_field(key, statement);
  }
}

bool CacheAccess::make_key(const Batch& batch, std::string& key) const {
  constexpr std::size_t kMaxState = 1U << 20U; // it would be copied for each read
  if (state_.memory() > kMaxState) return false;
  key.clear();
  add_session(key);
  if (batch.items.front().what == Sent::Bind) return add_key_prepared(batch, key);
  key += as_text(batch.bytes);
  return true;
}

std::int64_t CacheAccess::last_write(const Resolution& text) const {
  const RecentTables& recent = client_.services.recent_tables;
  const bool follows_tables = client_.config().memqcache_auto_cache_invalidation;
  if (follows_tables && !text.reads.empty())
    return recent.last_possible_write({text.reads.data(), text.reads.size()});
  // Of these two keys, only DDL and writes with unknown targets have the first.
  const auto keys = unknown_write_keys(client_.catalog());
  return recent.last_possible_write(std::span(keys).first(1));
}

Freshness CacheAccess::freshness(const Resolution& text) const {
  const config::Config& config = client_.config();
  Freshness rules{.now_us = monotonic_microseconds(client_.now()),
                  .last_write = last_write(text),
                  .max_staleness_us = std::int64_t{config.memqcache_max_staleness} * 1000,
                  .lifetime_us = std::int64_t{config.memqcache_expire} * 1'000'000};
  if (const auto* positions = client_.servers->positions()) rules.quiet = positions->quiet_period();
  return rules;
}

std::int64_t CacheAccess::stamp_us(const Backend& backend) const {
  if (has_outdated_defaults(backend) || backend.has_moved()) return 0;
  const std::optional<bool> is_standby = backend.parameters.standby(); // unknown before version 14
  const std::int64_t now_us = monotonic_microseconds(client_.now());
  if (client_.is_primary(backend))
    return is_standby.value_or(!client_.servers->replicates()) ? 0 : now_us;
  const shmem::Replay standby = client_.services.cluster.positions().standby(backend.node());
  const bool is_sampled = backend.server_id != 0 && backend.server_id == standby.server &&
                          standby.expires_at > monotonic_milliseconds(client_.now());
  return is_sampled ? standby.write_horizon_us : 0;
}

} // namespace weir::child
