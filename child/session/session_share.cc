// Which prepared statements are shared by those who send the same text: see client_session.h. A
// server reads some of a text by the settings of the moment at which it is parsed: literals, and
// names. Texts are the same only where these are.
#include <algorithm>

#include "child/backend/internal_query.h"
#include "child/session/client_session.h"
#include "child/state/parse_settings.h"
#include "common/config/config.h"

namespace weir::child {
namespace {

using parser::StatementKind;

// A statement of which only the plan is worth keeping.
bool is_worth_keeping(const parser::StatementFacts& facts) {
  if (facts.statements.size() != 1 || !facts.runs.empty()) return false;
  const parser::Statement& statement = facts.statements.front();
  if (statement.mentions_temp || statement.opaque_effects || !statement.sets.empty()) return false;
  switch (statement.kind) {
  case StatementKind::Select:
  case StatementKind::Insert:
  case StatementKind::Update:
  case StatementKind::Delete:
  case StatementKind::Merge: return true;
  default: return false;
  }
}

} // namespace

bool ClientSession::keeps_unnamed() const {
  return services_.runtime.config().plan_unnamed && renames();
}

// The batch that is being collected names STATEMENT.
void ClientSession::note_reading(const PreparedPtr& statement) {
  if (statement == nullptr || batch_.changes_reading) return;
  batch_.changes_reading =
      statement->facts == nullptr ||
      may_change_parse_settings(statement->facts->facts, state_of_session_.has_local());
}

// Nothing that only this session has, and that is not known, can bear on what its texts mean.
bool ClientSession::means_what_others_mean() const {
  if (routing_.may_have_temp || routing_.opaque_state ||
      (batch_.changes_reading && batch_.has_execute()))
    return false;
  // A SET that is under way may succeed or not.
  return std::none_of(running_.begin() +
                          static_cast<std::ptrdiff_t>(std::min(running_head_, running_.size())),
                      running_.end(), [](const Running& running) {
                        if (running.facts == nullptr) return true;
                        const auto& statements = running.facts->facts.statements;
                        return std::any_of(statements.begin(), statements.end(),
                                           [](const parser::Statement& statement) {
                                             return !statement.sets.empty() ||
                                                    statement.kind == StatementKind::Discard ||
                                                    statement.kind == StatementKind::Rollback ||
                                                    statement.kind == StatementKind::RollbackTo;
                                           });
                      });
}

// The session's settings of the kind, those that are not the server's own; nothing if some are not
// known.
std::optional<std::string> ClientSession::parse_settings() const {
  if (!means_what_others_mean()) return std::nullopt;
  return settings_for_parse(state_of_session_);
}

// In the open block code has run that may have changed the settings by which texts are read, and
// something was prepared behind it. It can be prepared elsewhere if these are known, which only the
// server tells, and only now. False: it is being asked.
bool ClientSession::ask_parse_settings(Backend& backend) {
  if (!unread_settings_ || backend.status != 'T' || backend.node() != block_node_) return true;
  unread_settings_ = false;
  start_internal(backend, ask_settings_for_parse(), 1,
                 [this, raw = &backend](InternalResult& result) {
                   if (result.lost) {
                     batch_.node = -1;
                     on_backend_lost(*raw, *result.error);
                     return pump();
                   }
                   const std::optional<std::string> settings =
                       result.error ? std::nullopt : settings_of_rows(result.rows);
                   std::vector<PreparedPtr> unread;
                   for (const auto& [name, statement] : names_.known()) {
                     if (!name.empty() && !statement->settings) unread.push_back(statement);
                   }
                   for (const PreparedPtr& statement : unread) {
                     auto read = std::make_shared<PreparedStatement>(*statement);
                     read->settings = settings;
                     names_.define(std::move(read));
                   }
                   pump();
                 });
  return false;
}

SharedStatementPtr ClientSession::share(Bytes message, std::string_view text,
                                        const std::optional<std::string>& settings) const {
  return settings && !names_a_moment(text)
             ? services_.backends.statements().intern(message, *settings)
             : services_.backends.statements().alone(message);
}

// Null: it stays without a name.
SharedStatementPtr ClientSession::share_unnamed(Bytes message, std::string_view text,
                                                const FactsPtr& facts) const {
  if (facts == nullptr || !is_worth_keeping(facts->facts) || names_a_moment(text)) return nullptr;
  const auto settings = parse_settings();
  return settings ? services_.backends.statements().intern(message, *settings) : nullptr;
}

} // namespace weir::child
