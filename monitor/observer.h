// Takes snapshots with their history and certificates. The HTTP process and the parent each have
// one, so that SHOW WARNINGS finds the same problems without http_port.
#pragma once

#include "common/process/role_context.h"
#include "monitor/history.h"

namespace weir::monitor {

class Observer {
public:
  explicit Observer(const process::RoleContext& context);

  // Call once a second.
  void tick();
  // Call after a reload. A renewed file counts only when the parent has accepted it.
  void read_certificates();

  History& history() { return history_; }

  // Has all that find_problems() needs. Its count of waiting clients is that of the last tick().
  Snapshot summary();
  // For HTTP. Also has the pools and databases, whose cost grows with the number of clients.
  Snapshot details();

private:
  Snapshot completed(Snapshot now) const;

  const process::RoleContext& context_;
  SnapshotReader reader_;
  History history_;
  std::uint64_t waiting_clients_ = 0;
  std::vector<security::CertificateExpiry> etcd_certificates_;
  std::vector<security::CertificateExpiry> certificates_; // including those
};

} // namespace weir::monitor
