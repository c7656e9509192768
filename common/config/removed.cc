#include "common/config/removed.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/base/ascii.h"
#include "common/config/units.h"

namespace weir::config {
namespace {

constexpr std::string_view kAnyOther = "*";

// The first row that matches applies.
struct RemovedValue {
  std::string_view name;
  std::string_view value;       // "on" and "off" stand for every spelling of a Boolean
  std::string_view replacement; // empty: pgweir always behaves like this now
  bool stays_for_pgbouncer = false;
};

constexpr RemovedValue kRemovedValues[] = {
    {"memqcache_clear_on_reload", "on", ""},
    {"memqcache_clear_on_reload", kAnyOther,
     "a reload always empties the query cache; use SET on the console to keep it"},
    {"plan_unnamed", "off", ""},
    {"plan_unnamed", kAnyOther, "let the driver prepare named statements, which pgweir shares"},
    {"predict_writes", "auto", ""},
    {"predict_writes", kAnyOther,
     "pgweir decides by the transaction's reads; use BEGIN READ ONLY or the hint primary to "
     "choose the node"},
    {"server_loss_action", "disconnect", ""},
    {"server_loss_action", kAnyOther,
     "a client that loses work with its server is now always disconnected, so delete this setting"},
    {"so_reuseport_strict_reads", "on", ""},
    {"so_reuseport_strict_reads", "off", ""},
    {"ssl_cert_match_dns_names", "on",
     "it let one user log in as another; map the certificate's common name in auth_ident_file",
     true},
    {"switchover_checks", "refuse", ""},
    {"switchover_checks", kAnyOther,
     "use SWITCHOVER TO n FORCE, or list the losses in accept_loss"},
    {"transaction_routing", "move",
     "use split, the default, and BEGIN READ ONLY for a transaction that needs no primary"}};

} // namespace

bool has_removed_values(std::string_view name) {
  return std::ranges::any_of(kRemovedValues,
                             [name](auto& row) { return is_same_word(name, row.name); });
}

std::optional<Status> check_removed(std::string_view name, std::string_view value,
                                    Dialect dialect) {
  std::string_view word = value;
  if (const auto truth = parse_bool(value)) word = *truth ? "on" : "off";
  for (const RemovedValue& row : kRemovedValues) {
    const bool has_value = row.value == kAnyOther || is_same_word(word, row.value);
    if (!is_same_word(name, row.name) || !has_value) continue;
    if (row.stays_for_pgbouncer && dialect == Dialect::PgBouncer) break;
    if (row.replacement.empty()) return Status();
    return invalid_setting(fmt::format("the value {} was removed; {}", value, row.replacement));
  }
  return std::nullopt;
}

} // namespace weir::config
