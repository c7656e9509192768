#include "common/admin/show_failover.h"

namespace weir::admin {

std::string_view failover_mode_name(shmem::FailoverMode mode) {
  switch (mode) {
  case shmem::FailoverMode::Armed:
  case shmem::FailoverMode::Command: return "armed";
  case shmem::FailoverMode::Paused: return "paused";
  case shmem::FailoverMode::Off:
  case shmem::FailoverMode::Patroni: break;
  }
  return "off";
}

std::string_view failover_mode_text(shmem::FailoverMode mode) {
  switch (mode) {
  case shmem::FailoverMode::Armed: return "pgweir promotes a standby when the primary fails";
  case shmem::FailoverMode::Command:
    return "pgweir runs the failover command when the primary fails";
  case shmem::FailoverMode::Paused: return "nothing is promoted until RESUME FAILOVER";
  case shmem::FailoverMode::Patroni: return "Patroni manages the servers";
  case shmem::FailoverMode::Off: break;
  }
  return "pgweir follows a promotion by others";
}

std::vector<Column> failover_columns() {
  return {{"automatic_promotion"}, {"detail"}};
}

Rowset show_failover(shmem::FailoverMode mode, bool needs_peer) {
  if (needs_peer && failover_mode_name(mode) == "armed")
    return {failover_columns(), {Row{"off", "the other member of the pair is absent"}}};
  return {failover_columns(),
          {Row{std::string(failover_mode_name(mode)), std::string(failover_mode_text(mode))}}};
}

} // namespace weir::admin
