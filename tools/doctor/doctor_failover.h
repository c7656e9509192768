// The checks of "pgweir doctor" for what a change of primary would lose or block.
#pragma once

#include "cluster/synchronous/replication_risks.h"
#include "common/config/config.h"
#include "tools/doctor/doctor_report.h"
#include "tools/setup_connection.h"

namespace weir::tools {

class DoctorFailover {
public:
  DoctorFailover(const config::Config& config, DoctorReport& report);

  // `admin` is the role that changes the servers.
  void add_node(int id, const SetupConnection& server, const health::ProbeAnswer& seen,
                const std::string& admin);
  // Warns if node `id` gets no reads as a standby, now or after a change of primary.
  void check_settings(int id, bool standby, bool is_delayed) const;
  void check_database(const std::string& name, const SetupConnection& primary) const;
  // Call after the last node, if there is exactly one primary.
  void conclude();
  bool has_patroni() const { return layout_.primary.has_patroni; }

private:
  void check_mode(int id, const SetupConnection& server, const std::string& admin);
  void check_mark(int id, const SetupConnection& server, const std::string& admin) const;
  void check_sites();
  bool promotes() const;

  const config::Config& config_;
  DoctorReport& report_;
  cluster::ReplicationLayout layout_;
  int primary_ = -1;
};

} // namespace weir::tools
