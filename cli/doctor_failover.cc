#include "cli/doctor_failover.h"

#include "cluster/node_commands.h"
#include "cluster/switchover_survey.h"
#include "common/base/sql_literal.h"
#include "health/check_queries.h"

namespace weir::cli {

DoctorFailover::DoctorFailover(const config::Config& config, DoctorReport& report)
    : config_(config),
      report_(report), layout_{cluster::synchronous_mode_of(config.synchronous_mode), {}, {}} {}

void DoctorFailover::add_node(int id, const SetupConnection& server, bool standby,
                              const std::string& admin) {
  const shmem::ReplicationFacts facts = health::read_replication_facts(server.get());
  if (layout_.mode != cluster::SynchronousMode::Off) check_mode(id, server, admin);
  if (!standby) {
    layout_.primary = facts;
    return;
  }
  const config::BackendConfig& backend = config_.backends.at(static_cast<std::size_t>(id));
  layout_.replicas.push_back(
      {id, true, backend.promote_priority > 0 && !facts.is_delayed(), facts});
  if (facts.is_delayed() && backend.weight > 0)
    DoctorReport::warn(
        fmt::format(
            "node {}: is delayed by recovery_min_apply_delay, so its data is old and it is never promoted automatically",
            id),
        fmt::format("set backend_weight{} = 0", id));
}

void DoctorFailover::check_mode(int id, const SetupConnection& server, const std::string& admin) {
  const bool has_grants = PQserverVersion(server.get()) >= 150000;
  const auto may_alter = server.value(fmt::format(
      "SELECT {} FROM pg_roles WHERE rolname = {}",
      has_grants ? "has_parameter_privilege(oid, 'synchronous_standby_names', 'ALTER SYSTEM')"
                 : "rolsuper",
      sql_literal(admin)));
  report_.check(
      may_alter.value_or("") == "t", fmt::format("node {}: privileges for synchronous_mode", id),
      has_grants ? fmt::format("GRANT ALTER SYSTEM ON PARAMETER synchronous_standby_names TO {};",
                               double_quoted(admin))
                 : "set recovery_user to a superuser");
}

void DoctorFailover::check_database(const std::string& name, const SetupConnection& primary) const {
  if (config_.backends.size() < 2) return;
  const std::string tables = primary.value(cluster::kUnloggedTablesQuery).value_or("");
  if (!tables.empty())
    DoctorReport::warn(cluster::unlogged_tables_text(name, tables),
                       "ALTER TABLE ... SET LOGGED, if their rows must survive");
}

void DoctorFailover::conclude() {
  const bool is_managed = layout_.mode != cluster::SynchronousMode::Off;
  if (cluster::lacks_confirmers(layout_.primary))
    report_.problem("the primary lacks a synchronous standby",
                    cluster::blocked_commits_text(layout_));
  if (layout_.primary.has_patroni) {
    if (is_managed)
      report_.problem("synchronous_mode is refused, because Patroni manages the servers",
                      "turn it off, and use Patroni's synchronous_mode");
    return;
  }
  const cluster::FailoverRisks risks = cluster::failover_risks(layout_);
  if (!risks.hang.empty()) DoctorReport::warn(risks.hang);
  for (const std::string& loss : risks.losses) DoctorReport::warn(loss);
  const bool promotes =
      config_.auto_promote || cluster::NodeCommands::has(config_, cluster::NodeEvent::PrimaryLost);
  if (!promotes || layout_.replicas.empty()) return;
  cluster::StandbyNames candidates; // pgweir may not be running yet
  for (const cluster::Replica& standby : layout_.replicas) {
    if (standby.candidate) candidates.insert(standby.name());
  }
  const std::string cause = cluster::data_loss_cause(layout_, candidates);
  if (!cause.empty()) DoctorReport::warn("a failover can lose acknowledged commits: " + cause);
}

} // namespace weir::cli
