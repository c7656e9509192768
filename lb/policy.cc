#include "lb/policy.h"

#include <algorithm>

#include "common/base/text.h"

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

Policy::Policy(const config::Config& config)
    : ObjectLists(config),
      load_balance_(config.load_balance_mode && config.backend_clustering_mode != "raw"),
      ignores_leading_space_(config.ignore_leading_white_space),
      write_keeps_(write_keeps_of(config.disable_load_balance_on_write)),
      algorithm_(algorithm_of(config)), delay_limit_(delay_limit_of(config)), redirects_(config),
      primary_queries_(compile_patterns(config.primary_routing_query_pattern_list)) {}

bool Policy::matches_primary_pattern_slow(std::string_view text) const {
  if (ignores_leading_space_) text = skip_spaces(text);
  if (any_matches(primary_queries_, text)) return true;
  std::string_view trimmed = text;
  while (!trimmed.empty() && (is_space(trimmed.back()) || trimmed.back() == ';'))
    trimmed.remove_suffix(1);
  return trimmed.size() != text.size() && any_matches(primary_queries_, trimmed);
}

} // namespace weir::lb
