// SHOW ACTIVITY: the clients that run a statement, wait, or have an open transaction.
#include <fmt/format.h>

#include <algorithm>
#include <functional>

#include "child/admin/console_tables.h"
#include "common/admin/statement_limits.h"
#include "common/base/utf8.h"

namespace weir::admin {

Rowset show_activity(const ConsoleView& view) {
  std::vector<const SocketFacts*> clients;
  for (const SocketFacts& client : view.census.clients) {
    if (!client.activity.state.empty()) clients.push_back(&client);
  }
  std::ranges::stable_sort(clients, std::greater(),
                           [](const SocketFacts* one) { return one->activity.age_us; });
  const auto text_if = [](bool known, std::string text) {
    return known ? std::optional(std::move(text)) : std::nullopt;
  };
  Rowset out;
  out.columns = {{"id", kInt4},     {"user"},
                 {"database"},      {"addr"},
                 {"port", kInt4},   {"application_name"},
                 {"state"},         {"wait_reason"},
                 {"node", kInt4},   {"server_pid", kInt4},
                 {"age_ms", kInt8}, {"fingerprint"},
                 {"statement"},     {"blocked_by", kInt4}};
  for (const SocketFacts* client : clients) {
    const Activity& now = client->activity;
    const bool is_node = now.node >= 0 && now.node != shmem::kDirectNode;
    out.add(client->id, client->user, client->database, client->address, client->port,
            client->application_name, now.state, text_if(!now.wait_reason.empty(), now.wait_reason),
            text_if(is_node, std::to_string(now.node)),
            text_if(now.server_pid != 0, std::to_string(now.server_pid)), now.age_us / 1000,
            text_if(now.fingerprint != 0, fmt::format("{:016x}", now.fingerprint)),
            text_if(now.fingerprint != 0, valid_utf8(now.statement)),
            text_if(now.blocked_by >= 0, std::to_string(now.blocked_by)));
  }
  return out;
}

Rowset show_statement_limits(const ConsoleView& view) {
  Rowset out;
  out.columns = {{"fingerprint"}, {"limit", kInt4}, {"source"}, {"statement"}};
  if (view.pooler == nullptr) return out;
  const std::vector<StatementSummary>& known = view.statements.statements;
  for (const EffectiveLimit& limit : effective_limits(*view.config, *view.pooler)) {
    const std::string fingerprint = fmt::format("{:016x}", limit.fingerprint);
    const auto statement = std::ranges::find(known, fingerprint, &StatementSummary::fingerprint);
    out.add(fingerprint, number_or_null(limit.calls),
            limit.from_console ? "console" : "configuration",
            statement != known.end() ? std::optional(statement->text) : std::nullopt);
  }
  return out;
}

} // namespace weir::admin
