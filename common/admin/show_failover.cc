#include "common/admin/show_failover.h"

#include "common/base/utf8.h"

namespace weir::admin {

std::string_view failover_mode_name(shmem::FailoverMode mode) {
  switch (mode) {
  case shmem::FailoverMode::Armed:
  case shmem::FailoverMode::Command: return "armed";
  case shmem::FailoverMode::Paused:
  case shmem::FailoverMode::PatroniPaused: return "paused";
  case shmem::FailoverMode::Blocked: return "blocked";
  case shmem::FailoverMode::Off:
  case shmem::FailoverMode::Alone:
  case shmem::FailoverMode::Patroni: break;
  }
  return "off";
}

std::string_view failover_detail(const shmem::FailoverStatus& status) {
  switch (status.mode) {
  case shmem::FailoverMode::Armed: return "pgweir promotes a standby when the primary fails";
  case shmem::FailoverMode::Command:
    return "pgweir runs the failover command when the primary fails";
  case shmem::FailoverMode::Paused:
    if (status.has_patroni)
      return "the failover command is suspended, but Patroni still fails over";
    return "automatic promotion is suspended by PAUSE FAILOVER (until RESUME FAILOVER), by PAUSE (until 10 s after RESUME), or because the primary is drained";
  case shmem::FailoverMode::Patroni: return "Patroni manages the servers";
  case shmem::FailoverMode::PatroniPaused:
    return "Patroni manages the servers, and is in maintenance mode until patronictl resume";
  case shmem::FailoverMode::Alone: return "the other member of the pair is absent";
  case shmem::FailoverMode::Blocked: return status.obstacle.view();
  case shmem::FailoverMode::Off: break;
  }
  return "pgweir does not promote; it follows a promotion made by another tool";
}

std::string failover_data_loss(const shmem::FailoverStatus& status) {
  if (status.lossless) return "none";
  return status.loss_cause.view().empty() ? "unknown"
                                          : "possible: " + valid_utf8(status.loss_cause.view());
}

Rowset show_failover(const shmem::FailoverStatus& status) {
  std::string warnings;
  for (const std::string_view text :
       {status.lost_commits.view(), status.blocked_commits.view(),
        status.synchronous_problem.view(), status.slot_problem.view(), status.hang_risk.view(),
        status.missing_rights.view(), status.losses.view()}) {
    if (!text.empty()) warnings += (warnings.empty() ? "" : "; ") + valid_utf8(text);
  }
  return {{{"automatic_promotion"}, {"detail"}, {"data_loss"}, {"warnings"}},
          {Row{std::string(failover_mode_name(status.mode)), valid_utf8(failover_detail(status)),
               failover_data_loss(status), warnings}}};
}

} // namespace weir::admin
