#include "budget/server_presence.h"

#include <fmt/format.h>

#include <sstream>

#include "common/base/log.h"

namespace weir::budget {
namespace {

// The keepalives end the claim of a machine that has lost power. Any role can choose its
// application_name, so only this role's sessions are believed.
constexpr const char* kLookQuery =
    "SET application_name = '{}'; SET tcp_keepalives_idle = 5; SET tcp_keepalives_interval = 1; "
    "SET tcp_keepalives_count = 5; "
    "SELECT current_setting('max_connections')::int - current_setting('superuser_reserved_connections')::int - "
    "coalesce(current_setting('reserved_connections', true)::int, 0), "
    "count(*) FILTER (WHERE NOT claims AND application_name IS DISTINCT FROM 'pgweir service'), "
    "string_agg(host || ' ' || application_name, E'\\n') FILTER (WHERE claims), "
    "string_agg(concat_ws(' ', host, (1000 * extract(epoch FROM clock_timestamp() - coalesce(query_start, backend_start)))::bigint, "
    "coalesce((1000 * extract(epoch FROM clock_timestamp() - xact_start))::bigint, -1)), E'\\n') FILTER (WHERE {} AND backend_start IS NOT NULL), "
    "count(*) "
    "FROM (SELECT application_name, coalesce(host(client_addr), 'local') AS host, backend_start, query_start, "
    "CASE WHEN application_name <> 'pgweir service' THEN xact_start END AS xact_start, "
    "usename = current_user AND application_name LIKE 'pgweir budget %' AS claims FROM pg_stat_activity "
    "WHERE datid IS NOT NULL AND usesysid IS NOT NULL AND backend_type IS DISTINCT FROM 'parallel worker') sessions";

ServerSight read_sight(const SqlRow& row) {
  ServerSight sight{cell_number<std::int32_t>(row, 0), cell_number<std::int32_t>(row, 1), {}};
  sight.service = cell_number<std::int32_t>(row, 4) - sight.clients;
  std::istringstream names(row[2].value_or(""));
  for (std::string address, name; names >> address >> std::ws && std::getline(names, name);) {
    auto presence = parse_presence(name);
    if (!presence) continue;
    presence->address = address;
    sight.proxies.push_back(*std::move(presence));
  }
  std::istringstream sessions(row[3].value_or(""));
  for (ServerSession one;
       sessions >> one.address >> one.statement_age_ms >> one.transaction_age_ms;)
    sight.sessions.push_back(one);
  return sight;
}

} // namespace

void ServerPresence::look(const ServerLogin& login, std::int32_t held, ServiceNeed need,
                          std::int32_t cap) {
  constexpr std::int64_t kRareMs = 300;
  constexpr std::int64_t kOftenMs = 40;
  constexpr Milliseconds kLimit{5000};
  const std::string address = fmt::format("{}:{}", login.address, login.port);
  const std::int64_t now = monotonic_milliseconds(monotonic_now());
  const bool moved = std::exchange(address_, address) != address;
  if (!moved &&
      (query_->busy() ||
       now - sent_ms_ < (!failure_.empty() || claim_.is_settled(held) ? kRareMs : kOftenMs)))
    return;
  if (moved || query_->server_version() == 0) {
    claim_.lost();
    query_ = std::make_unique<ServerQuery>(loop_, login);
  }
  sent_ms_ = now;
  query_->ask_in_session(
      fmt::format(fmt::runtime(kLookQuery), application_name(claim_.announce(held, need)),
                  claim_.needs_sessions()),
      kLimit, [this, cap](const Result<SqlRows>& rows) { on_answer(rows, cap); });
}

void ServerPresence::on_answer(const Result<SqlRows>& rows, std::int32_t cap) {
  if (rows && rows->size() == 1 && rows->front().size() == 5) {
    failure_.clear();
    claim_.saw(read_sight(rows->front()), sent_ms_, monotonic_milliseconds(monotonic_now()), cap);
    return on_look_();
  }
  // An error also rolls the announcement back.
  query_->close();
  const bool is_first = failure_.empty();
  failure_ = rows ? "the query returned no valid row" : rows.error().one_line();
  if (is_first)
    log::warning("budget: no new connections to node {} until its claim is renewed: {}", node_,
                 failure_);
}

std::string ServerPresence::shortage() const {
  if (!failure_.empty()) return "it cannot announce its claim on the server: " + failure_;
  return claim_.state(node_, monotonic_milliseconds(monotonic_now()))
             ? claim_.shortage()
             : "it has not yet watched the claims on the server for long enough";
}

} // namespace weir::budget
