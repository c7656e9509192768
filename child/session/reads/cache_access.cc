#include "child/session/reads/cache_access.h"

#include <array>
#include <bit>

#include "child/read/read_shape.h"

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

std::string CacheAccess::explain(std::string_view text) const {
  if (!client_.route().client.caches_results) return {};
  const lb::Cacheability& statement = core_.parsing.resolve(core_.parsing.parse(text)).cacheability;
  const lb::CacheHint hint = lb::read_cache_hint(text);
  std::string why(verdict_.objection(Reader::Cached));
  if (client_.keeps_on_primary(text))
    why = client_.policy().matches_primary_pattern(text)
              ? "it matches primary_routing_query_pattern_list"
              : "a comment or white space precedes it, and allow_sql_comments is off";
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
  // An earlier SET LOCAL leaves an empty string in place of NULL.
  add_key_number(key, core_.connections.custom_settings().so_far().set);
  const StateImage* image = sync_.image().get();
  add_key_count(key, image != nullptr ? image->settings.size() : 0);
  if (image != nullptr) {
    for (const StateImage::Setting& setting : image->settings) add_key_field(key, setting.replay);
  }
  add_key_count(key, core_.state.has_local() ? core_.state.block().size() : 0);
  if (core_.state.has_local()) {
    for (const std::string& statement : core_.state.block()) add_key_field(key, statement);
  }
}

bool CacheAccess::make_key(const Batch& batch, std::string& key) const {
  constexpr std::size_t kMaxState = 1U << 20U; // it would be copied for each read
  if (core_.state.memory() > kMaxState) return false;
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
  Freshness rules{.now_us = client_.now_us(),
                  .last_write = last_write(text),
                  .max_staleness_us = std::int64_t{config.memqcache_max_staleness} * 1000,
                  .lifetime_us = std::int64_t{config.memqcache_expire} * 1'000'000};
  if (const auto* positions = client_.servers->positions()) rules.quiet = positions->quiet_period();
  return rules;
}

std::int64_t CacheAccess::stamp_us(const Backend& backend) const {
  if (verdict_.has_outdated_defaults(backend) || backend.has_moved()) return 0;
  const std::optional<bool> is_standby = backend.parameters.standby(); // unknown before version 14
  const std::int64_t now_us = client_.now_us();
  if (client_.is_primary(backend))
    return is_standby.value_or(!client_.servers->replicates()) ? 0 : now_us;
  const shmem::Replay standby = client_.services.cluster.positions().standby(backend.node());
  const bool is_sampled = backend.server_id != 0 && backend.server_id == standby.server &&
                          standby.expires_at > client_.now_ms();
  return is_sampled ? standby.write_horizon_us : 0;
}

} // namespace weir::child
