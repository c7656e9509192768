#include "cluster/standbys/repoint.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "cluster/standbys/conninfo.h"
#include "common/base/sql_literal.h"
#include "common/base/sqlstate.h"

namespace weir::cluster {
namespace {

bool is_node(const SenderAddress& sender, const NodeAddress& node) {
  const std::string port = sender.port.empty() ? "5432" : sender.port;
  const bool same_host = sender.host == node.hostname || sender.host == node.login.address ||
                         (is_local_host(sender.host) && is_local_host(node.hostname));
  return same_host && port == std::to_string(node.port);
}

} // namespace

std::string create_slot_sql(const std::string& slot) {
  return fmt::format(
      "SELECT pg_catalog.pg_drop_replication_slot(slot_name) FROM pg_catalog.pg_replication_slots s "
      "WHERE slot_name = {0} AND NOT active AND pg_catalog.to_jsonb(s) ->> 'wal_status' = 'lost'; "
      "SELECT pg_catalog.pg_create_physical_replication_slot({0}, true) WHERE NOT EXISTS "
      "(SELECT FROM pg_catalog.pg_replication_slots WHERE slot_name = {0})",
      sql_literal(slot));
}

Result<NewSender> new_sender(std::string_view now, const NodeAddress& standby,
                             const NodeAddress& primary, const std::vector<NodeAddress>& standbys) {
  const auto sender = sender_in(now);
  if (!sender) return fail(sender.error());
  if (is_node(*sender, primary)) return NewSender{};
  const bool cascade = std::any_of(standbys.begin(), standbys.end(), [&](const NodeAddress& other) {
    return other.node != standby.node && is_node(*sender, other);
  });
  if (cascade) return NewSender{false, {}};
  if (is_local_host(primary.hostname) && !is_local_host(standby.hostname)) {
    return fail(
        make_error(sqlstate::kInvalidParameterValue,
                   fmt::format("the new primary's address \"{}\" is local to "
                               "pgweir's machine, so this standby cannot use it",
                               primary.hostname),
                   {},
                   fmt::format("set backend_hostname{} to an address that the standbys can reach",
                               primary.node)));
  }
  auto changed =
      with_sender(now, primary.hostname.empty() ? "localhost" : primary.hostname, primary.port);
  if (!changed) return fail(changed.error());
  return NewSender{true, std::move(*changed)};
}

bool is_past_fork(std::uint64_t received, std::uint64_t fork) {
  constexpr std::uint64_t kWalPageBytes = 8192;
  constexpr std::uint64_t kLongRecordBytes = 8 * kWalPageBytes;
  if (received <= fork) return false;
  const bool is_incomplete_record =
      received % kWalPageBytes == 0 && received - fork <= kLongRecordBytes;
  return !is_incomplete_record;
}

} // namespace weir::cluster
