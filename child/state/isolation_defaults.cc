#include "child/state/isolation_defaults.h"

#include "child/protocol/batch.h"
#include "common/base/ascii.h"

namespace weir::child {

IsolationDefaults isolation_defaults(const LoginInfo& login, const SessionState& state) {
  IsolationDefaults defaults{login.unusual_isolation, login.serializable_default};
  if (state.is_pristine()) return defaults;
  if (const auto level = state.current("default_transaction_isolation");
      level.value || !level.known) {
    const std::string value = lower(level.value.value_or(""));
    const bool usual = value == "read committed" || value == "read uncommitted";
    defaults = {defaults.unusual || !usual, !usual && value != "repeatable read"};
  }
  for (const std::string_view name :
       {"default_transaction_read_only", "default_transaction_deferrable"}) {
    const auto flag = state.current(name);
    defaults.unusual |=
        !flag.known || (flag.value && !is_one_of(lower(*flag.value), "off", "false", "no", "0"));
  }
  return defaults;
}

} // namespace weir::child
