#include "lb/policy.h"

#include <algorithm>
#include <utility>

#include "common/base/sqlstate.h"
#include "common/base/text.h"
#include "common/config/effective.h"
#include "common/config/syntax/pattern.h"

namespace weir::lb {
namespace {

// How long a measurement counts: a few periods, since one may be missed and its answer takes its
// time.
constexpr std::int64_t kStalePeriods = 3;
constexpr std::int64_t kLeastStale = 5000; // ms

// Only where servers stream from each other a delay can be measured.
DelayLimit delay_limit_of(const config::Config& config) {
  DelayLimit limit;
  if (config.backend_clustering_mode != "streaming_replication") return limit;
  if (config.sr_check_period == 0) return limit; // turns the check off, as in Pgpool-II
  limit.bytes = config.delay_threshold;
  limit.milliseconds = config.delay_threshold_by_time;
  limit.stale_after = std::max(kLeastStale, kStalePeriods * 1000 * config.sr_check_period);
  limit.prefer_lower = config.prefer_lower_delay_standby;
  return limit;
}

Algorithm algorithm_of(const config::Config& config) {
  if (config.load_balance_algorithm == "adaptive") return Algorithm::Adaptive;
  if (config.load_balance_algorithm == "least_connections") return Algorithm::LeastConnections;
  return config.load_balance_algorithm == "least_latency" ? Algorithm::LeastLatency
                                                          : Algorithm::Weighted;
}

WriteKeeps write_keeps_of(std::string_view mode) {
  if (mode == "off") return WriteKeeps::Nothing;
  if (mode == "dml_adaptive") return WriteKeeps::Tables;
  if (mode == "trans_transaction") return WriteKeeps::Transactions;
  if (mode == "always") return WriteKeeps::Everything;
  return mode == "dml_adaptive_global" ? WriteKeeps::RecentTables : WriteKeeps::Transaction;
}

} // namespace

bool Policy::matches_primary_pattern_slow(std::string_view text) const {
  if (settings_.ignore_leading_white_space) text = skip_spaces(text);
  if (any_matches(primary_queries_, text)) return true;
  std::string_view trimmed = text;
  while (!trimmed.empty() && (is_space(trimmed.back()) || trimmed.back() == ';'))
    trimmed.remove_suffix(1);
  return trimmed.size() != text.size() && any_matches(primary_queries_, trimmed);
}

Result<Policy> compile_policy(const PolicySettings& settings) {
  Policy policy;
  policy.settings_ = settings;
  std::string problems;
  policy.compile_lists(settings, problems);
  compile_into(policy.primary_queries_, settings.primary_routing_query_pattern_list,
               "primary_routing_query_pattern_list", problems);
  if (!problems.empty()) {
    return fail(make_error(sqlstate::kInvalidParameterValue, "invalid regular expression",
                           std::move(problems)));
  }
  auto relations = ObjectRelations::compile(settings.object_relations);
  if (!relations) return fail(relations.error());
  if (settings.write_keeps == WriteKeeps::Tables) policy.set_relations(std::move(*relations));
  return policy;
}

Result<Policy> compile_policy(const config::Config& config) {
  PolicySettings settings;
  settings.load_balance_mode = config.load_balance_mode && config.backend_clustering_mode != "raw";
  settings.ignore_leading_white_space = config.ignore_leading_white_space;
  settings.write_keeps = write_keeps_of(config.disable_load_balance_on_write);
  settings.object_relations = config.dml_adaptive_object_relationship_list;
  settings.read_only_function_list = config.read_only_function_list;
  settings.write_function_list = config.write_function_list;
  settings.session_safe_function_list = config.session_safe_function_list;
  settings.primary_routing_query_pattern_list = config.primary_routing_query_pattern_list;
  settings.caches_results = config::caches_results(config);
  if (settings.caches_results) {
    settings.cache_safe_tables = config.cache_safe_memqcache_table_list;
    settings.cache_unsafe_tables = config.cache_unsafe_memqcache_table_list;
  }
  settings.delay_limit = delay_limit_of(config);
  settings.algorithm = algorithm_of(config);
  settings.redirects = RedirectLists(config);
  return compile_policy(settings);
}

} // namespace weir::lb
