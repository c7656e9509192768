#include "child/notify/client_channels.h"

#include <algorithm>
#include <utility>

#include "common/base/ascii.h"
#include "common/base/sql_literal.h"

namespace weir::child {

void ClientChannels::drop(std::string_view channel) {
  if (const auto it = reserved_.find(channel); it != reserved_.end()) reserved_.erase(it);
}

void ClientChannels::on_completed(const parser::Statement& statement, std::string_view completion) {
  using parser::StatementKind;
  switch (statement.kind) {
  case StatementKind::Listen:
    // Another one lasts on the client's own connection.
    if (is_reserved(statement.identifier)) changes_.push_back({What::Listen, statement.identifier});
    break;
  case StatementKind::Unlisten:
    changes_.push_back({statement.all ? What::UnlistenAll : What::Unlisten, statement.identifier});
    break;
  case StatementKind::Discard:
    if (!statement.all) break;
    changes_.push_back({What::UnlistenAll, {}});
    commit(); // a server does so at once, whatever comes behind it in its batch
    break;
  case StatementKind::Savepoint: changes_.push_back({What::Savepoint, statement.identifier}); break;
  case StatementKind::Release: release(statement.identifier); break;
  case StatementKind::RollbackTo: roll_back_to(statement.identifier); break;
  case StatementKind::Commit:
    if (completion == "COMMIT") {
      commit();
    } else {
      changes_.clear();
    }
    break;
  case StatementKind::Rollback: changes_.clear(); break;
  default: break;
  }
}

std::vector<std::string> ClientChannels::on_ready(char status, bool failed) {
  if (status != 'I') return {};
  if (failed) changes_.clear();
  commit();
  std::vector<std::string> given_up;
  std::ranges::set_difference(reserved_, listened_, std::back_inserter(given_up));
  for (const std::string& channel : given_up) reserved_.erase(channel);
  return given_up;
}

std::vector<std::string> ClientChannels::take_left_behind() {
  std::vector<std::string> names(left_behind_.begin(), left_behind_.end());
  left_behind_.clear();
  return names;
}

void ClientChannels::commit() {
  for (Change& change : changes_) {
    switch (change.what) {
    case What::Listen:
      left_behind_.insert(change.name);
      listened_.insert(std::move(change.name));
      break;
    case What::Unlisten: listened_.erase(change.name); break;
    case What::UnlistenAll: listened_.clear(); break;
    case What::Savepoint: break;
    }
  }
  changes_.clear();
}

// A savepoint that is not known is older than the first change.
void ClientChannels::roll_back_to(std::string_view savepoint) {
  while (!changes_.empty() &&
         (changes_.back().what != What::Savepoint || changes_.back().name != savepoint))
    changes_.pop_back();
}

// What was done since stays, and the savepoints that were made since are gone with it.
void ClientChannels::release(std::string_view savepoint) {
  const auto is_savepoint = [](const Change& change) { return change.what == What::Savepoint; };
  const auto named = std::find_if(changes_.rbegin(), changes_.rend(), [&](const Change& change) {
    return is_savepoint(change) && change.name == savepoint;
  });
  const auto from = named == changes_.rend() ? changes_.begin() : std::prev(named.base());
  changes_.erase(std::remove_if(from, changes_.end(), is_savepoint), changes_.end());
}

bool is_certain_channel(std::string_view folded, bool utf8) {
  return utf8 || is_ascii(folded);
}

std::string for_each_channel(std::string_view verb, const std::vector<std::string>& channels) {
  std::string sql;
  for (const std::string& channel : channels) {
    if (!sql.empty()) sql += ';';
    sql.append(verb).append(" ").append(double_quoted(channel));
  }
  return sql;
}

} // namespace weir::child
