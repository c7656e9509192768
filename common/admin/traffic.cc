#include "common/admin/traffic.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>

namespace weir::admin {

using shmem::Traffic;

void add_traffic(std::vector<DatabaseTraffic>& into, const shmem::DatabaseTable& table,
                 std::int64_t now_ms) {
  const std::int64_t since = table.recent_since_ms();
  const double seconds =
      since > 0 && now_ms > since ? static_cast<double>(now_ms - since) / 1000 : 0;
  for (std::uint32_t i = 0; i < table.used(); ++i) {
    const shmem::DatabaseCounts& row = table.row(i);
    auto place =
        std::ranges::lower_bound(into, row.database(), std::less(), &DatabaseTraffic::database);
    if (place == into.end() || place->database != row.database())
      place = into.insert(place, DatabaseTraffic{std::string(row.database()), {}, {}, {}, {}});
    row.add_to(place->totals);
    row.add_pins_to(place->pins);
    shmem::TrafficSums recent{};
    row.add_recent_to(recent);
    for (std::size_t k = 0; k < shmem::kTrafficKinds; ++k) {
      place->recent[k] += recent[k];
      if (seconds > 0) place->rates[k] += static_cast<double>(recent[k]) / seconds;
    }
  }
}

std::uint64_t average(const DatabaseTraffic& traffic, std::size_t kind) {
  const auto each = [&](Traffic of_what) {
    const std::uint64_t count = traffic.recent[static_cast<std::size_t>(of_what)];
    return count > 0 ? traffic.recent[kind] / count : 0;
  };
  switch (static_cast<Traffic>(kind)) {
  case Traffic::TransactionTime: return each(Traffic::Transactions);
  case Traffic::QueryTime: return each(Traffic::Queries);
  case Traffic::WaitTime: return each(Traffic::Assignments);
  default: return static_cast<std::uint64_t>(traffic.rates[kind]);
  }
}

DatabaseTraffic sum_of(const std::vector<DatabaseTraffic>& databases) {
  DatabaseTraffic all;
  for (const DatabaseTraffic& traffic : databases) {
    for (std::size_t kind = 0; kind < shmem::kTrafficKinds; ++kind) {
      all.totals[kind] += traffic.totals[kind];
      all.recent[kind] += traffic.recent[kind];
      all.rates[kind] += traffic.rates[kind];
    }
  }
  return all;
}

std::string stats_line(const std::vector<DatabaseTraffic>& traffic) {
  using enum Traffic;
  const DatabaseTraffic all = sum_of(traffic);
  const auto mean = [&all](Traffic kind) { return average(all, static_cast<std::size_t>(kind)); };
  return fmt::format(
      "stats: {} xacts/s, {} queries/s, {} client parses/s, {} server parses/s, {} binds/s, "
      "{} client logins/s, in {} B/s, out {} B/s, xact {} us, query {} us, wait {} us",
      mean(Transactions), mean(Queries), mean(ClientParses), mean(ServerParses), mean(Binds),
      mean(Logins), mean(Received), mean(Sent), mean(TransactionTime), mean(QueryTime),
      mean(WaitTime));
}

} // namespace weir::admin
