#include "child/admin/console_view.h"

namespace weir::admin {

config::RuntimeOverrides select_overrides(const std::vector<ledger::Override>& overrides,
                                          std::string_view database, std::string_view user) {
  config::RuntimeOverrides said;
  for (const ledger::Override& one : overrides) {
    const bool of_database = one.database == database;
    const bool of_user = one.user == user;
    if (one.kind == ledger::OverrideKind::Pool && of_database && of_user) said.pool = one.limits;
    if (one.kind == ledger::OverrideKind::User && of_user) said.user = one.limits;
    if (one.kind == ledger::OverrideKind::Database && of_database) said.database = one.limits;
  }
  return said;
}

} // namespace weir::admin
