#include "tools/doctor/doctor_failover.h"

#include <algorithm>

#include "cluster/failover/switchover_survey.h"
#include "cluster/nodes/primary_mark.h"
#include "cluster/synchronous/synchronous_list.h"
#include "common/base/sql_literal.h"
#include "common/config/topology.h"
#include "health/replay_obstacle.h"

namespace weir::tools {

namespace {

// The grants of init that a failover works without. Before PostgreSQL 15, the role is a superuser.
void check_switchover_grants(const SetupConnection& primary, const std::string& admin) {
  constexpr std::pair<const char*, const char*> kGrants[] = {
      {"pg_has_role($1, 'pg_signal_backend', 'USAGE')", "pg_signal_backend"},
      {"has_function_privilege($1, 'pg_switch_wal()', 'EXECUTE')",
       "EXECUTE ON FUNCTION pg_switch_wal()"},
      {"has_parameter_privilege($1, 'default_transaction_read_only', 'ALTER SYSTEM')",
       "ALTER SYSTEM ON PARAMETER default_transaction_read_only"}};
  for (const auto& [test, grant] : kGrants) {
    if (first_row_text(primary.rows(fmt::format("SELECT {}", test), admin.c_str())) == "f")
      DoctorReport::warn(fmt::format("{} lacks a privilege for a switchover", admin),
                         fmt::format("GRANT {} TO {};", grant, double_quoted(admin)));
  }
}

// pgweir creates a slot for each standby, and never drops one.
void check_wal_bound(int id, const SetupConnection& server) {
  if (server.text("SELECT current_setting('max_slot_wal_keep_size', true)") != "-1") return;
  DoctorReport::warn(
      fmt::format("node {}: has no limit on the WAL that replication slots retain, so an absent "
                  "standby can fill the primary's disk",
                  id),
      "set max_slot_wal_keep_size on all servers, for example to half of the free space in "
      "pg_wal. A slot that falls further behind is invalidated, even a logical one");
}

// With the standbys that synchronous_mode will list, because pgweir may not be running yet.
// A local standby may still have the same name as a remote one, so it is left out of the layout.
std::string expected_data_loss(cluster::ReplicationLayout layout) {
  const bool has_remote = std::ranges::any_of(
      layout.replicas, [](const cluster::Replica& one) { return one.candidate && !one.is_local; });
  if (has_remote && layout.mode != cluster::SynchronousMode::Off)
    std::erase_if(layout.replicas, [](const cluster::Replica& one) { return one.is_local; });
  cluster::StandbyNames listed;
  for (const cluster::Replica& standby : layout.replicas) {
    if (standby.candidate) listed.insert(standby.name());
  }
  return cluster::data_loss_cause(layout, listed);
}

} // namespace

DoctorFailover::DoctorFailover(const config::Config& config, DoctorReport& report)
    : config_(config),
      report_(report), layout_{cluster::synchronous_mode_of(config.synchronous_mode),
                               {},
                               {},
                               config.accept_loss} {}

void DoctorFailover::add_node(int id, const SetupConnection& server,
                              const health::ProbeAnswer& seen, const std::string& admin) {
  const shmem::ReplicationFacts& facts = seen.facts;
  const bool manages_list = layout_.mode != cluster::SynchronousMode::Off && !facts.has_patroni;
  if (manages_list) check_mode(id, server, admin);
  if (manages_list && !facts.allows_alter_system)
    report_.problem(fmt::format("node {}: synchronous_mode needs ALTER SYSTEM", id),
                    "set allow_alter_system = on");
  if (promotes() && !facts.has_patroni) check_mark(id, server, admin);
  if (promotes() && !facts.has_patroni && config::configured_nodes(config_) > 1)
    check_wal_bound(id, server);
  const std::string_view list = facts.synchronous_list.view();
  const bool has_unmanaged_list = layout_.mode == cluster::SynchronousMode::Off && !list.empty() &&
                                  cluster::is_managed_list(list);
  if (has_unmanaged_list && promotes())
    DoctorReport::warn(fmt::format("node {}: has the list of synchronous_mode, which is off", id),
                       "run ALTER SYSTEM RESET synchronous_standby_names there, and reload it");
  if (seen.in_recovery == 0) {
    if (config_.auto_promote && !facts.has_patroni) check_switchover_grants(server, admin);
    layout_.primary = facts;
    primary_ = id;
    return;
  }
  const config::BackendConfig& backend = config_.backends.at(static_cast<std::size_t>(id));
  layout_.replicas.push_back(
      {id, true, backend.promote_priority > 0 && facts.may_be_promoted(), facts});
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

bool DoctorFailover::promotes() const {
  return config_.auto_promote || config::has_failover_command(config_);
}

void DoctorFailover::check_mark(int id, const SetupConnection& server,
                                const std::string& admin) const {
  const int nodes = config::configured_nodes(config_);
  const std::string obstacle =
      server.text(cluster::mark_obstacle_sql(sql_literal(admin), nodes - 1));
  if (nodes < 2 || obstacle.empty()) return;
  DoctorReport::warn(
      fmt::format("node {}: cannot keep the mark of a new primary, because {}. "
                  "pgweir rejoin --before-start can then make a standby only while pgweir runs",
                  id, obstacle),
      fmt::format("ALTER ROLE {} REPLICATION; and leave a replication slot free",
                  double_quoted(admin)));
}

void DoctorFailover::check_settings(int id, bool standby, bool is_delayed) const {
  if (standby && config_.backends[static_cast<std::size_t>(id)].always_primary)
    report_.add(findings::finding<findings::Kind::FlaggedStandby>(id));
  if (standby && is_delayed) return; // it is not meant for reads
  if (!config_.load_balance_mode || config_.backends[static_cast<std::size_t>(id)].weight > 0)
    return;
  if (standby)
    return DoctorReport::warn(
        fmt::format("node {}: this standby has weight 0, so load balancing sends it no reads", id),
        fmt::format("set backend_weight{} = 1, unless that is intended. To keep reads off "
                    "whichever node is the primary, set primary_weight = 0",
                    id));
  const bool others_take_reads = std::ranges::any_of(
      config_.backends, [](const auto& node) { return node.port != 0 && node.weight > 0; });
  if (others_take_reads)
    DoctorReport::warn(
        fmt::format("node {}: the primary has weight 0, and would keep it as a standby", id),
        fmt::format("set backend_weight{} = 1 and primary_weight = 0", id));
}

void DoctorFailover::check_database(const std::string& name, const SetupConnection& primary) const {
  if (config_.backends.size() < 2) return;
  const std::string tables = primary.text(cluster::kUnloggedTablesQuery);
  if (!tables.empty())
    DoctorReport::warn(cluster::unlogged_loss(name, tables).what,
                       "ALTER TABLE ... SET LOGGED, if their rows must survive");
}

void DoctorFailover::check_sites() {
  const std::vector<std::string> sites = config::sites_of(config_);
  const auto is_here = [this](const config::BackendConfig& node) {
    return node.is_configured() && node.site == config_.site;
  };
  if (!config_.site.empty() && std::ranges::none_of(config_.backends, is_here))
    DoctorReport::warn(fmt::format("no node is in this proxy's site \"{}\"", config_.site),
                       "check site and backend_siteN");
  if (sites.empty() || primary_ < 0) return;
  for (cluster::Replica& standby : layout_.replicas) {
    standby.site = sites.at(static_cast<std::size_t>(standby.node));
    standby.is_local = standby.site == sites.at(static_cast<std::size_t>(primary_));
  }
}

void DoctorFailover::conclude() {
  check_sites();
  const bool is_managed = layout_.mode != cluster::SynchronousMode::Off;
  if (cluster::lacks_confirmers(layout_.primary))
    report_.problem("the primary lacks a synchronous standby",
                    cluster::blocked_commits_text(layout_));
  if (const std::string slots = cluster::logical_slot_problem(layout_.primary); !slots.empty())
    DoctorReport::warn(slots);
  for (cluster::Replica& standby : layout_.replicas) {
    if (!standby.facts.has_settings()) continue;
    standby.facts.replay_obstacle.assign(
        health::parameter_obstacle(standby.facts, layout_.primary));
    standby.candidate = standby.candidate && standby.facts.can_replay();
  }
  if (layout_.primary.has_patroni) {
    if (is_managed && !config::implies_synchronous_mode(config_))
      report_.problem("synchronous_mode is refused, because Patroni manages the servers",
                      "turn it off, and use Patroni's synchronous_mode");
    return;
  }
  const cluster::FailoverRisks risks = cluster::failover_risks(layout_);
  if (!risks.hang.empty()) DoctorReport::warn(risks.hang);
  for (const std::string& loss : risks.losses) DoctorReport::warn(loss);
  if (!promotes() || layout_.replicas.empty()) return;
  const std::string cause = expected_data_loss(layout_);
  if (!cause.empty()) DoctorReport::warn("a failover can lose data: " + cause);
}

} // namespace weir::tools
