#include "child/session/setup/local_capture.h"

#include <fmt/ranges.h>

#include "common/base/sqlstate.h"
#include "parser/settings/bound_sets.h"

namespace weir::child {
namespace {

// A parameter that is still NULL was not set.
std::optional<parser::Statement> as_set_local(const std::vector<std::string>& names,
                                              const InternalResult& result) {
  if (result.error || result.rows.size() != 1 || result.rows[0].size() != names.size())
    return std::nullopt;
  parser::Statement select;
  select.kind = parser::StatementKind::Select;
  for (std::size_t i = 0; i < names.size(); ++i) {
    if (result.rows[0][i])
      select.bound_sets.push_back({{0, names[i]}, {0, result.rows[0][i]}, {0, "true"}});
  }
  return parser::bind_set_config(select, {});
}

} // namespace

SetupQueryPtr capture_locals(SessionCore& core) {
  // CodeEffects::locals() has only names that need no quoting.
  const std::string sql = fmt::format(
      "SELECT pg_catalog.current_setting('{}', true)",
      fmt::join(core.transaction.unread_locals(), "', true), pg_catalog.current_setting('"));
  return setup_check(
      *core.connections.at(core.transaction.node()), {sql}, [&core](InternalResult& result) {
        const auto statement = as_set_local(core.transaction.unread_locals(), result);
        core.transaction.forget_locals();
        if (statement) {
          core.state.on_completed(*statement, "SELECT 1", core.parameters.value("client_encoding"));
          return SetupOutcome::Continue;
        }
        result.error =
            make_fatal(sqlstate::kFeatureNotSupported,
                       "cannot read the parameters that the transaction has set on its standby",
                       result.error ? result.error->one_line() : "The values are too large.",
                       "Add the function that sets them to write_function_list.");
        return SetupOutcome::Disconnect;
      });
}

} // namespace weir::child
