// What the standbys say about a primary that pgweir cannot reach. Pure, except ask_standby().
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "common/base/clock.h"
#include "common/pgclient/server_query.h"
#include "common/shmem/views/node_view.h"

namespace weir::cluster {

struct StandbyReport {
  int node = -1;
  bool patroni = false;  // is connected to it
  bool cascades = false; // it sends WAL itself
  bool receiver = false; // it has a connected WAL receiver
  // These are empty or zero if the role lacks pg_read_all_stats.
  std::string last_message{}; // its time, as text
  Milliseconds silence{0};
  std::string sender_host{};
  int sender_port = 0;
  Milliseconds receiver_timeout{0};
};

// Queries a standby for the rows of standby_report(). If pg_stat_wal_receiver cannot be read, it
// uses pg_stat_activity, which has no details, and no row for a role without pg_read_all_stats.
void ask_standby(ServerQuery& query, Milliseconds limit, ServerQuery::Done done);
std::optional<StandbyReport> standby_report(int node, const SqlRows& rows);

// Whether the receiver of `report` is connected to the node `primary`, and not to a standby.
bool receives_from(int primary, const StandbyReport& report, const std::vector<StandbyReport>& all,
                   const shmem::NodeView& view);

enum class PrimarySign : std::uint8_t { Alive, Silent, Unknown };
// From two reports of one such standby. An open connection alone proves nothing, and neither does
// the silence of an idle primary. `pinged`: a reply was requested between the reports.
PrimarySign primary_sign(const StandbyReport& first, const StandbyReport& latest, bool pinged);

} // namespace weir::cluster
