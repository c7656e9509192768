#include "cluster/nodes/primary_mark.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/base/log.h"
#include "common/config/topology.h"

namespace weir::cluster {
namespace {

constexpr Milliseconds kMarkTimeout{10'000};
constexpr Milliseconds kLongestMarkPause{60'000};

const char* mark_prefix(const PrimaryMark& mark) {
  return mark.chosen ? "pgweir_primary_" : "pgweir_rejected_";
}

std::string may_replicate_sql(const std::string& role) {
  return fmt::format(
      "(SELECT rolsuper OR rolreplication FROM pg_catalog.pg_roles WHERE rolname = {})", role);
}

// Drops the outdated marks and creates this one. The result is the obstacle, or NULL. Foreseeable
// obstacles raise no error, because each retry would add it to the server's log.
std::string mark_sql(const PrimaryMark& mark, int standbys) {
  return fmt::format(
      R"(SELECT pg_catalog.pg_drop_replication_slot(slot_name) FROM pg_catalog.pg_replication_slots
WHERE slot_name ~ '^pgweir_(primary|rejected)_[0-9]+$' AND restart_lsn IS NULL
  AND ({current}) IS NOT TRUE AND {privileged};
SELECT CASE WHEN pg_catalog.bool_or({current}) THEN NULL
  WHEN pg_catalog.pg_is_in_recovery() THEN 'the server is a standby'
  ELSE COALESCE(({obstacle}),
    (pg_catalog.pg_create_physical_replication_slot('{prefix}{timeline}')).lsn::pg_catalog.text)
END FROM pg_catalog.pg_replication_slots)",
      fmt::arg("current", fmt::format("substring(slot_name FROM '^{}([0-9]+)$')::numeric >= {}",
                                      mark_prefix(mark), mark.timeline)),
      fmt::arg("privileged", may_replicate_sql("current_user")),
      fmt::arg("obstacle", mark_obstacle_sql("current_user", standbys)),
      fmt::arg("prefix", mark_prefix(mark)), fmt::arg("timeline", mark.timeline));
}

bool can_carry_mark(const shmem::Observation& server) {
  return server.belief == shmem::Belief::Up && server.in_recovery == 0 && server.timeline != 0;
}

} // namespace

std::string mark_obstacle_sql(const std::string& role, int standbys) {
  return fmt::format(
      R"(SELECT CASE WHEN NOT {0} THEN 'the role ' || {1} || ' lacks the REPLICATION attribute'
  WHEN pg_catalog.count(database)
    + greatest(pg_catalog.count(*) - pg_catalog.count(database), {2})
    >= pg_catalog.current_setting('max_replication_slots')::pg_catalog.int4
    THEN 'max_replication_slots is too low'
END FROM pg_catalog.pg_replication_slots WHERE slot_name !~ '^(pgweir_(primary|rejected)|pg_repack)_[0-9]+$')",
      may_replicate_sql(role), role, standbys);
}

std::vector<PrimaryMark> wanted_marks(const shmem::NodeView& view,
                                      const std::vector<shmem::Observation>& seen,
                                      std::uint32_t latest_chosen) {
  if (view.primary < 0 || view.count < 2) return {};
  const shmem::Observation& primary = seen.at(static_cast<std::size_t>(view.primary));
  if (!can_carry_mark(primary)) return {};
  std::vector<PrimaryMark> marks;
  // After a return to an earlier timeline, the abandoned primary may be away with its mark.
  const std::uint32_t timeline = std::max(primary.timeline, latest_chosen);
  if (timeline > 1) marks.push_back({view.primary, true, timeline});
  for (int id = 0; id < view.count; ++id) {
    const shmem::Observation& other = seen.at(static_cast<std::size_t>(id));
    const bool looks_newer = other.system == primary.system && other.timeline > primary.timeline;
    if (view.at(id).fenced() && can_carry_mark(other) && looks_newer)
      marks.push_back({id, false, other.timeline});
  }
  return marks;
}

void mark_detached(ServerQuery& server, int node, std::uint32_t timeline) {
  server.ask(
      fmt::format("SELECT pg_catalog.pg_create_physical_replication_slot('pgweir_detached_{}')",
                  timeline),
      kMarkTimeout, [&server, node](const Result<SqlRows>& rows) {
        server.close();
        if (!rows)
          log::warning("could not mark node {} as detached, so its rejoin timer, if it has "
                       "one, will make it a standby unless you stop it: {}",
                       node, rows.error().one_line());
      });
}

void PrimaryMarker::update(bool decides, const std::vector<shmem::Observation>& seen) {
  const shmem::NodeView& view = cluster_.view();
  std::vector<PrimaryMark> marks;
  if (view.primary >= 0) {
    const shmem::Observation& primary = seen.at(static_cast<std::size_t>(view.primary));
    std::uint32_t& latest = latest_chosen_[primary.system];
    if (can_carry_mark(primary)) latest = std::max(latest, primary.timeline);
    // Patroni rejoins servers itself, and drops the slots that it does not know.
    if (decides && !cluster_.managed_by_patroni()) marks = wanted_marks(view, seen, latest);
  }
  std::erase_if(tasks_, [&marks](const auto& entry) {
    return std::ranges::count(marks, entry.second.mark) == 0;
  });
  for (const PrimaryMark& mark : marks) {
    if (tasks_.contains(mark.node)) continue;
    Task& task = tasks_[mark.node];
    task.mark = mark;
    task.retry.set(cluster_.host.loop, [this, &task] { write(task); });
    write(task);
  }
}

void PrimaryMarker::write(Task& task) {
  // update() is no longer called after a reload has removed the check user.
  if (!config::knows_roles(cluster_.config()) || task.mark.node >= cluster_.view().count) return;
  task.query = cluster_.new_query(task.mark.node);
  task.query->ask(mark_sql(task.mark, task.mark.chosen ? cluster_.view().count - 1 : 0),
                  kMarkTimeout, [this, &task](const Result<SqlRows>& rows) { finish(task, rows); });
}

void PrimaryMarker::finish(Task& task, const Result<SqlRows>& rows) {
  std::string obstacle = rows ? "the reply is malformed" : rows.error().one_line();
  if (rows && rows->size() == 1 && rows->front().size() == 1)
    obstacle = rows->front().front().value_or("");
  rows && !obstacle.empty() ? hold_by_session(task) : task.query->close();
  const std::string subject =
      fmt::format("node {} as {} with the replication slot {}{}", task.mark.node,
                  task.mark.chosen ? "the chosen primary" : "rejected", mark_prefix(task.mark),
                  task.mark.timeline);
  if (obstacle.empty()) return log::info("marked {}", subject);
  task.retry.arm(task.pause);
  task.pause = std::min(task.pause * 2, kLongestMarkPause);
  if (std::exchange(task.logged, obstacle) == obstacle) return;
  const std::string text =
      fmt::format("could not mark {}: {}; \"pgweir rejoin --before-start\" "
                  "can tell which server is the primary only while pgweir is connected to it",
                  subject, obstacle);
  // Where something else promotes, as on a managed service, rejoin is rarely in use.
  if (cluster_.failover_mode() == shmem::FailoverMode::Off) return log::info("{}", text);
  log::warning("{}", text);
}

void PrimaryMarker::hold_by_session(Task& task) {
  task.query->on_idle_close([&task] { task.retry.arm(Milliseconds(1000)); });
  task.query->ask_in_session(
      fmt::format("SET application_name = '{}{}'", mark_prefix(task.mark), task.mark.timeline),
      kMarkTimeout, [](const Result<SqlRows>&) {});
}

} // namespace weir::cluster
