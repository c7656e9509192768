// Which statements others have prepared on a connection that is lent by the transaction is not
// told: see client_session.h. pg_prepared_statements tells all that the connection has, and code
// may read it where no text shows that: a DO block, a function, a text in a text. So in front of
// whatever may do so the connection forgets the statements that this client has not prepared
// itself. They go in the same write, and whoever needs one of them prepares it again.
#include <algorithm>
#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "child/routing/code_words.h"
#include "child/routing/reached_code.h"
#include "child/session/client_session.h"

namespace weir::child {

bool ClientSession::may_tell_statements(const Resolution& resolution) const {
  if (resolution.prepared != lb::PreparedUse::Code)
    return resolution.prepared == lb::PreparedUse::Shown;
  const auto& statements = resolution.facts->facts.statements;
  if (!std::all_of(statements.begin(), statements.end(), names_tell_all)) return true;
  std::set<std::string> words;
  for (const parser::Statement& statement : statements) add_code_words(statement, words);
  if (!services_.reached_code.tells_no_statements(identity_.key.database, words,
                                                  services_.resolver.catalog().epoch()))
    return true;
  services_.resolver.tells_no_statements(resolution.facts, context_);
  return false;
}

bool ClientSession::batch_may_tell_statements() const {
  if (batch_.calls_unknown() || batch_.shows_prepared) return true;
  const bool by_name =
      std::any_of(batch_.items.begin(), batch_.items.end(), [this](const BatchItem& item) {
        return item.what == Sent::Bind && item.statement == nullptr &&
               names_.is_by_sql(item.statement_name);
      });
  return by_name ||
         std::any_of(resolutions_.begin(), resolutions_.end(), [this](const Resolution* one) {
           const auto executed =
               std::find_if(executed_.begin(), executed_.end(),
                            [one](const Executed& other) { return other.by == one; });
           if (executed == executed_.end()) return may_tell_statements(*one);
           return one->resolved.shows_session || may_tell_statements(*executed->prepared);
         });
}

void ClientSession::hide_statements(Backend& backend, std::string& out) {
  if (!renames() || tracker_.skipping() || (backend.shared.empty() && backend.unusable.empty()) ||
      !batch_may_tell_statements())
    return;
  close_unusable(backend, out);
  std::set<std::uint64_t> own;
  const auto add = [&own](const PreparedPtr& statement) {
    if (statement != nullptr && statement->shared != nullptr) own.insert(statement->shared->number);
  };
  for (const auto& [name, statement] : names_.known()) add(statement);
  for (const BatchItem& item : batch_.items) add(item.statement);
  std::vector<std::uint64_t> others;
  for (const auto& [number, what] : backend.shared) {
    if (!own.contains(number)) others.push_back(number);
  }
  for (const std::uint64_t number : others) close_shared(backend, number, out);
}

} // namespace weir::child
