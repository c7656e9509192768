// The checks of "pgweir doctor" with the role that promotes and recovers nodes.
#pragma once

#include "common/config/config.h"
#include "tools/doctor/doctor_connector.h"
#include "tools/doctor/doctor_logins.h"
#include "tools/doctor/doctor_report.h"

namespace weir::tools {

class DoctorPromotion {
public:
  DoctorPromotion(const config::Config& config, DoctorConnector& connector, DoctorLogins& logins,
                  DoctorReport& report)
      : config_(config), connector_(connector), logins_(logins), report_(report) {}

  // `admin` logs in to node `id`, whose host resolves.
  void check_standby(int id, const security::ServiceLogin& admin, bool has_patroni);
  void check_primary(const security::ServiceLogin& admin);

private:
  void check_auto_promote(int id, const security::ServiceLogin& admin);
  void check_manual_promotion(int id, const security::ServiceLogin& admin);

  const config::Config& config_;
  DoctorConnector& connector_;
  DoctorLogins& logins_;
  DoctorReport& report_;
};

} // namespace weir::tools
