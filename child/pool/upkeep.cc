#include "child/pool/upkeep.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "common/base/sqlstate.h"
#include "common/config/database_route.h"
#include "common/config/effective.h"

namespace weir::child {
namespace {

using std::chrono::seconds;

constexpr Milliseconds kFirstPause{250};
constexpr int kMostDoublings = 16;
// As many connections as PgBouncer has in a pool unless told otherwise.
constexpr std::int64_t kUsualSize = 20;
// An attempt that nobody has told the end of does not bar the way for ever.
constexpr seconds kLongestAttempt{60};

} // namespace

ConnectionTimes connection_times(const config::Config& config, std::string_view database,
                                 std::string_view user) {
  const config::EffectivePool pool = config::effective_pool(config, database, user);
  ConnectionTimes times;
  times.lifetime = seconds(pool.server_lifetime);
  const std::int64_t size =
      pool.pool_size == config::kNoLimit ? kUsualSize : std::max<std::int64_t>(pool.pool_size, 1);
  times.gap = Milliseconds(times.lifetime) / size;
  const config::SectionSettings* line = config::database_settings(config, database);
  if (line != nullptr) times.connect_query = line->connect_query.value_or("");
  times.shared = pool.pool_mode != config::PoolMode::Session;
  times.use_once = config.dialect == config::Dialect::PgBouncer && pool.server_lifetime == 0;
  if (const auto route = config::database_route(config, database))
    times.route = route->fingerprint();
  return times;
}

bool lifetime_is_over(const ConnectionTimes& times, Monotonic connected_at, Monotonic last_closed,
                      Monotonic now) {
  if (times.lifetime.count() <= 0 || now - connected_at < times.lifetime) return false;
  return last_closed == Monotonic{} || now - last_closed >= times.gap;
}

std::vector<std::string> reset_queries(const config::Config& config, const ConnectionTimes& pool,
                                       char status) {
  std::vector<std::string> queries = config.reset_query_list;
  if (status == 'I') std::erase(queries, "ABORT");
  if (config.dialect != config::Dialect::PgBouncer) return queries;
  if (pool.shared && !config.server_reset_query_always) queries.clear();
  if (pool.shared && std::ranges::count(queries, "DISCARD ALL") == 0)
    queries.emplace_back("DISCARD ALL");
  if (status != 'I') queries.insert(queries.begin(), "ABORT");
  return queries;
}

std::string_view check_query(const config::Config& config) {
  return config.server_check_query == "<empty>" ? std::string_view()
                                                : std::string_view(config.server_check_query);
}

LoginGate::Answer LoginGate::ask(Monotonic now, seconds retry) const {
  if (!failing()) return Answer::Open;
  if (under_way_since_ != Monotonic{} && now - under_way_since_ < kLongestAttempt)
    return Answer::Hold;
  if (now >= next_) return Answer::Open;
  return gives_up(now, retry) ? Answer::Fail : Answer::Hold;
}

void LoginGate::failed(Error error, bool starting, Monotonic now, seconds retry, double luck) {
  error_ = std::move(error);
  starting_ = starting;
  if (failing() && now < next_) return; // one of several that were under way at the same time
  if (!failing()) failing_since_ = now;
  const Milliseconds pause =
      std::min<Milliseconds>(kFirstPause * (1LL << std::min(failures_, kMostDoublings)), retry);
  next_ = now + pause / 2 + std::chrono::duration_cast<Milliseconds>(pause * (luck / 2));
  ++failures_;
  under_way_since_ = {};
}

Error login_has_been_failing(const Error& last) {
  return make_error(
      sqlstate::kCannotConnectNow,
      fmt::format("server login has been failing, cached error: {} (server_login_retry)",
                  last.message),
      last.detail,
      "pgweir retries the server at least once every server_login_retry. SHOW POOL_NODES shows the state of each node.");
}

} // namespace weir::child
