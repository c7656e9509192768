#include "budget/server_presence.h"

#include <fmt/format.h>

#include <cstdlib>
#include <sstream>

#include "common/base/log.h"

namespace weir::budget {
namespace {

// The keepalives end the claim of a machine that has lost power. Any role can choose its
// application_name, so only this role's sessions are believed.
constexpr const char* kLookQuery =
    "SET application_name = '{}'; SET search_path = pg_catalog; SET tcp_keepalives_idle = 5; SET tcp_keepalives_interval = 1; "
    "SET tcp_keepalives_count = 5; "
    "SELECT current_setting('max_connections')::int - current_setting('superuser_reserved_connections')::int - "
    "coalesce(current_setting('reserved_connections', true)::int, 0), "
    "count(*) FILTER (WHERE NOT claims AND application_name IS DISTINCT FROM 'pgweir service'), "
    "string_agg(application_name, E'\\n') FILTER (WHERE claims) "
    "FROM (SELECT application_name, usename = current_user AND application_name LIKE 'pgweir budget %' AS claims FROM pg_stat_activity "
    "WHERE datid IS NOT NULL AND usesysid IS NOT NULL AND backend_type IS DISTINCT FROM 'parallel worker') sessions";

ServerSight read_sight(const SqlRow& row) {
  const auto number = [](const auto& cell) {
    return static_cast<std::int32_t>(std::strtol(cell.value_or("0").c_str(), nullptr, 10));
  };
  ServerSight sight{number(row[0]), number(row[1]), {}};
  std::istringstream names(row[2].value_or(""));
  for (std::string name; std::getline(names, name);) {
    if (auto presence = parse_presence(name)) sight.proxies.push_back(*std::move(presence));
  }
  return sight;
}

} // namespace

void ServerPresence::look(const ServerLogin& login, std::int32_t held, std::int32_t service,
                          std::int32_t cap) {
  constexpr std::int64_t kRareMs = 300;
  constexpr std::int64_t kOftenMs = 40;
  constexpr Milliseconds kLimit{5000};
  const std::string address = fmt::format("{}:{}", login.address, login.port);
  const std::int64_t now = monotonic_milliseconds(monotonic_now());
  const bool moved = std::exchange(address_, address) != address;
  if (!moved && (query_->busy() ||
                 now - sent_ms_ < (failing_ || claim_.is_settled(held) ? kRareMs : kOftenMs)))
    return;
  if (moved || query_->server_version() == 0) {
    claim_.lost();
    query_ = std::make_unique<ServerQuery>(loop_, login);
  }
  sent_ms_ = now;
  query_->ask(
      fmt::format(fmt::runtime(kLookQuery), application_name(claim_.announce(held, service))),
      kLimit, [this, cap](const Result<SqlRows>& rows) { on_answer(rows, cap); });
}

void ServerPresence::on_answer(const Result<SqlRows>& rows, std::int32_t cap) {
  if (rows && rows->size() == 1 && rows->front().size() == 3) {
    failing_ = false;
    claim_.saw(read_sight(rows->front()), sent_ms_, monotonic_milliseconds(monotonic_now()), cap);
    return on_look_();
  }
  // An error also rolls the announcement back.
  query_->close();
  if (!std::exchange(failing_, true))
    log::warning("budget: no new connections to node {} until its claim is renewed: {}", node_,
                 rows ? "unexpected result" : rows.error().one_line());
}

} // namespace weir::budget
