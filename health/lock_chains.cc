#include "health/lock_chains.h"

#include <algorithm>
#include <cctype>
#include <map>
#include <utility>

namespace weir::health {
namespace {

bool is_digit_at(std::string_view text, std::size_t at) {
  return at < text.size() && text[at] >= '0' && text[at] <= '9';
}

bool continues_name(char c) {
  const auto byte = static_cast<unsigned char>(c);
  return byte >= 0x80 || std::isalnum(byte) != 0 || c == '_' || c == '$';
}

bool begins_value_or_comment(std::string_view sql, std::size_t at) {
  const std::string_view rest = sql.substr(at);
  const bool is_number = is_digit_at(sql, at) && (at == 0 || !continues_name(sql[at - 1]));
  const bool is_dollar_quote = rest.starts_with('$') && !is_digit_at(sql, at + 1);
  return is_number || is_dollar_quote || rest.starts_with('\'') || rest.starts_with("/*") ||
         rest.starts_with("--");
}

std::string_view after_comments(std::string_view sql) {
  while (true) {
    sql.remove_prefix(std::min(sql.find_first_not_of(" \t\r\n"), sql.size()));
    if (!sql.starts_with("/*") && !sql.starts_with("--")) return sql;
    const std::string_view close = sql.starts_with("/*") ? "*/" : "\n";
    const std::size_t end = sql.find(close, 2);
    const bool is_nested = close == "*/" && sql.find("/*", 2) < end;
    if (end == std::string_view::npos || is_nested) return {};
    sql.remove_prefix(end + close.size());
  }
}

} // namespace

std::string statement_without_values(std::string_view sql) {
  constexpr std::size_t kLongest = 96;
  sql = after_comments(sql);
  std::string text;
  for (std::size_t at = 0; at < sql.size(); ++at) {
    if (text.size() == kLongest || begins_value_or_comment(sql, at)) return text + "...";
    const char c = static_cast<unsigned char>(sql[at]) < ' ' ? ' ' : sql[at];
    if (c != ' ' || !text.ends_with(' ')) text += c;
  }
  return text;
}

shmem::LockWaits follow_lock_chains(const std::vector<LockSession>& sessions) {
  using enum LockSession::Wait;
  std::map<std::int32_t, const LockSession*> by_pid;
  for (const LockSession& one : sessions) by_pid[one.pid] = &one;
  const auto holder_behind = [&](const LockSession& waiter) {
    std::int32_t pid = waiter.blocker;
    // A deadlock has no end, until the server breaks it.
    for (std::size_t steps = 0; steps < sessions.size(); ++steps) {
      const auto next = by_pid.find(pid);
      if (next == by_pid.end() || next->second->wait == None) break;
      pid = next->second->blocker;
    }
    return pid;
  };

  shmem::LockWaits waits;
  std::map<std::int32_t, shmem::LockWaits::Queue> queues;
  for (const LockSession& one : sessions) {
    if (one.wait == None || waits.count == waits.rows.size()) continue;
    const std::int32_t holder = holder_behind(one);
    waits.rows.at(waits.count++) = {one.pid, holder, one.wait == Table};
    shmem::LockWaits::Queue& queue = queues[holder];
    queue.holder = holder;
    ++queue.waiters;
    queue.is_for_table |= one.wait == Table;
    queue.waited_ms = std::max(queue.waited_ms, one.age_ms);
  }
  if (queues.empty()) return waits;
  waits.longest = std::ranges::max_element(queues, {}, [](const auto& one) {
                    return std::pair(one.second.is_for_table, one.second.waiters);
                  })->second;
  if (const auto holder = by_pid.find(waits.longest.holder); holder != by_pid.end()) {
    waits.longest.holder_age_ms = holder->second->age_ms;
    waits.longest.session.assign(holder->second->name);
    waits.longest.state.assign(holder->second->state);
    waits.longest.statement.assign(statement_without_values(holder->second->statement));
  }
  return waits;
}

} // namespace weir::health
