#include "tools/doctor/doctor_promotion.h"

#include "cluster/failover/rights.h"
#include "cluster/standbys/recovery_plan.h"
#include "common/config/topology.h"
#include "tools/doctor/doctor_advice.h"

namespace weir::tools {

void DoctorPromotion::check_standby(int id, const security::ServiceLogin& admin, bool has_patroni) {
  if (config::has_failover_command(config_)) {
    if (!has_patroni) check_manual_promotion(id, admin);
  } else if (config_.auto_promote) {
    has_patroni ? DoctorReport::warn("Patroni manages the servers, so pgweir promotes none")
                : check_auto_promote(id, admin);
  }
}

void DoctorPromotion::check_auto_promote(int id, const security::ServiceLogin& admin) {
  const auto server = logins_.connect(fmt::format("node {}", id), admin);
  if (!server) return;
  const auto rights = cluster::rights_in(server->rows(cluster::kRightsQuery));
  if (!rights) return report_.query_failed(id, "the privileges for auto_promote", rights.error());
  const std::string missing = cluster::missing_rights(*rights);
  report_.check(missing.empty(), fmt::format("node {}: privileges for auto_promote", id), missing);
}

// The failover command works without these privileges. PROMOTE NODE is the remedy if it fails.
void DoctorPromotion::check_manual_promotion(int id, const security::ServiceLogin& admin) {
  const std::string subject = fmt::format("node {}: PROMOTE NODE", id);
  const SetupConnection server = connector_.connect(admin);
  if (!server.ok())
    return DoctorReport::warn(fmt::format("{} would fail, because {} cannot log in: {}", subject,
                                          admin.user, server.error()),
                              login_fix(server.error(), admin.user));
  auto rights = cluster::rights_in(server.rows(cluster::kRightsQuery));
  if (!rights)
    return DoctorReport::not_checked(id, "the privileges for PROMOTE NODE", rights.error());
  const bool script_repoints = !config_.follow_primary_command.empty();
  if (script_repoints)
    rights->reload = rights->read_settings = rights->alter_system = rights->slots = true;
  const std::string missing = cluster::missing_rights(*rights);
  if (missing.empty()) return DoctorReport::ok(subject + " has its privileges");
  DoctorReport::warn(rights->promote
                         ? fmt::format("node {}: would not follow a new primary", id)
                         : subject + ", the remedy for a failed failover command, would be refused",
                     missing);
}

void DoctorPromotion::check_primary(const security::ServiceLogin& admin) {
  const std::string& script = config_.recovery_1st_stage_command;
  if (script.empty()) return;
  const char* subject = "recovery_1st_stage_command";
  security::ServiceLogin login = admin;
  for (const std::string& database : {admin.database, std::string("template1")}) {
    login.database = database;
    const SetupConnection server = connector_.connect(login);
    if (!server.ok())
      return DoctorReport::warn(
          fmt::format("{}: {} cannot log in: {}", subject, login.user, server.error()),
          login_fix(server.error(), login.user));
    if (server.text(cluster::kExtensionQuestion).empty()) continue;
    // Like the extension, this needs a superuser.
    const auto size = server.rows("SELECT (pg_stat_file($1)).size", script.c_str());
    if (size)
      return DoctorReport::ok(
          fmt::format("{}: the primary has the script and pgpool_recovery", subject));
    return DoctorReport::warn(fmt::format("{}: {}", subject, size.error().message),
                              "put the script into each server's data directory, and set "
                              "recovery_user to a superuser");
  }
  DoctorReport::warn(fmt::format("{}: the primary lacks the extension pgpool_recovery", subject),
                     "CREATE EXTENSION pgpool_recovery; in the database " + admin.database);
}

} // namespace weir::tools
