#include "tools/rejoin/rebuild.h"

#include <boost/algorithm/string/replace.hpp>
#include <unistd.h>

#include "common/base/lsn.h"
#include "common/base/sql_literal.h"
#include "common/command/placeholders.h"
#include "tools/rejoin/kept_files.h"
#include "tools/rejoin/old_wal.h"
#include "tools/rejoin/report.h"

namespace weir::rejoin {
namespace {

Status copy_tree(const fs::path& from, const fs::path& to) {
  const Finished copied = run_program({.argv = {"cp", "-aT", "--reflink=auto", from, to}});
  if (!copied.ok) return failure("could not copy the old data: " + copied.last_line());
  return {};
}

} // namespace

Rebuild::Rebuild(const Options& options, const LocalServer& server, const LocalData* data,
                 DataLayout layout, Primary& primary, Plan plan)
    : options_(options), server_(server), data_(data), layout_(std::move(layout)),
      primary_(primary), plan_(std::move(plan)), workspace_(server.directory()),
      places_(data != nullptr ? places_of(server.directory()) : workspace_.places()),
      kept_(kept_name(server.directory(), options.keep_in, "replaced")) {}

bool Rebuild::can_keep_by_renaming() const {
  return plan_.method == Method::BaseBackup && places_.empty() &&
         on_same_mount(server_.directory(), kept_.parent_path());
}

fs::path Rebuild::place_of(const std::string& name, const fs::path& otherwise) const {
  return places_.contains(name) ? fs::path(places_.at(name)) : otherwise;
}

Status Rebuild::check() const {
  if (!layout_.obstacle.empty()) {
    return refusal("cannot move the data, because " + layout_.obstacle,
                   "Only pg_wal, pg_stat_tmp and tablespaces may be outside the data directory's "
                   "mount. Correct that, or rebuild this server by hand.");
  }
  if (plan_.keep) WEIR_TRY(check_keeping_place(server_.directory(), kept_.parent_path()));
  const std::string backup = server_.program("pg_basebackup");
  if (plan_.method == Method::BaseBackup && ::eaccess(backup.c_str(), X_OK) != 0)
    return failure(backup + " is not installed");
  return check_space();
}

// What pg_basebackup writes to each file system.
Result<std::vector<DiskStep>> Rebuild::backup_steps() const {
  auto locations = primary_.tablespaces();
  if (!locations) return fail(locations.error());
  locations->emplace("", server_.directory());
  std::vector<DiskStep> steps;
  std::vector<DiskStep> estimates;
  std::uint64_t measured = 0;
  for (const auto& [oid, location] : *locations) {
    const fs::path place = place_of(oid, location);
    if (!can_make_own_directory(place))
      return failure("cannot create " + place.string(),
                     "Create it, and give it to the server's user.");
    if (const auto size = primary_.tablespace_size(oid)) {
      steps.push_back({disk_of(place), *size});
      measured += *size;
      continue;
    }
    say("warning: the size of the data for {} is unknown, so it may not fit; the grants for "
        "pg_rewind let the role measure it",
        place.string());
    estimates.push_back({disk_of(place), layout_.bytes.contains(oid) ? layout_.bytes.at(oid) : 0});
  }
  if (estimates.size() == 1) {
    const std::uint64_t rest = std::max(primary_.visible_size(), measured) - measured;
    estimates[0].written = std::max(estimates[0].written, rest);
  }
  steps.insert(steps.end(), estimates.begin(), estimates.end());
  // Even the backup of an idle server ends in another segment than it begins in.
  if (data_ != nullptr)
    steps.push_back({disk_of(place_of("pg_wal", server_.directory())), 2 * data_->segment_size()});
  return steps;
}

Status Rebuild::check_space() const {
  constexpr const char* kKeepHint =
      "Choose another place for the old data with --keep-in DIR, keep only the diverged WAL with "
      "--keep wal, or nothing with --keep never.";
  const bool renames = plan_.keep && can_keep_by_renaming();
  std::vector<DiskStep> steps;
  if (plan_.keep && !renames)
    steps.push_back({disk_of(kept_.parent_path()), layout_.total_bytes()});
  if (plan_.method == Method::BaseBackup) {
    for (const auto& [name, bytes] : layout_.bytes)
      steps.push_back({disk_of(place_of(name, server_.directory())), 0, renames ? 0 : bytes});
    const auto backup = backup_steps();
    if (!backup) return fail(backup.error());
    steps.insert(steps.end(), backup->begin(), backup->end());
  }
  return check_disks(steps, plan_.keep ? kKeepHint : "");
}

Result<fs::path> Rebuild::run(const std::string& slot) {
  if (data_ != nullptr) {
    workspace_.stage(layout_);
    prepare_old_data();
    if (plan_.keep && !can_keep_by_renaming()) WEIR_TRY(keep_by_copying());
  }
  if (plan_.method == Method::Follow) return workspace_.old_data();
  if (plan_.method == Method::Rewind) {
    WEIR_TRY(primary_.refresh());
    if (rewind()) return workspace_.scratch();
    say("pg_rewind did not produce a usable standby, so the primary is copied instead");
    plan_.method = Method::BaseBackup;
    if (!fs::exists(workspace_.old_data())) {
      workspace_.discard_data();
      layout_ = {};
    }
    WEIR_TRY(check());
  }
  WEIR_TRY(base_backup(slot));
  return workspace_.new_data();
}

// pg_rewind needs a clean shutdown, and so does opening the kept data read-only. pg_rewind's own
// crash recovery would remove the WAL that it then reads.
void Rebuild::prepare_old_data() const {
  const fs::path old = workspace_.old_data();
  write_text(old / "postgresql.conf",
             data_->private_configuration() +
                 setting_line("restore_command", server_.setting("restore_command")));
  const bool needs_recovery =
      plan_.method == Method::Rewind ||
      (plan_.method == Method::BaseBackup && plan_.keep && data_->ran_as_primary());
  if (!needs_recovery || data_->shut_down_cleanly()) return;
  say("running crash recovery");
  const Finished recovered =
      run_program({.argv = {server_.program("postgres"), "--single", "-D", old, "template1"}});
  if (!recovered.ok) say("warning: crash recovery failed: {}", recovered.last_line());
}

// The copy starts as a standby without a primary, and only its owner can connect. A standby cannot
// read logical slots or unlogged tables, and deletes the files of those. So a copy that has some is
// only read-only by default.
void Rebuild::seal(const fs::path& copy) const {
  write_text(copy / "standby.signal", "");
  write_text(copy / "pg_hba.conf", "local all all trust\n");
  write_text(copy / "pg_ident.conf", "");
  std::string settings = data_->private_configuration() +
                         setting_line("unix_socket_directories", double_quoted(kept_.string())) +
                         setting_line("unix_socket_permissions", "0700");
  if (!places_.empty()) settings += setting_line("allow_in_place_tablespaces", "on");
  // A subscription of the copy would consume the changes that are meant for the primary.
  settings += setting_line("max_logical_replication_workers", "0") +
              setting_line("default_transaction_read_only", "on");
  write_text(copy / "postgresql.conf", settings);
  const bool has_slots = data_->ran_as_primary() && !logical_slots_in(copy).empty();
  if (has_slots || (layout_.has_unlogged_rows && data_->shut_down_cleanly()))
    fs::remove(copy / "standby.signal");
}

Status Rebuild::keep_by_copying() {
  say("copying the old data to {}", kept_.string());
  const fs::path old = workspace_.old_data();
  const PartialCopy partial(server_.directory(), kept_);
  // From its first moment the copy must not start writable, on the links of the original.
  write_text(partial.path() / "standby.signal", "");
  WEIR_TRY(copy_tree(old, partial.path()));
  for (const auto& [name, place] : places_of(old)) {
    const fs::path link = link_to_place(partial.path(), name);
    fs::remove(link);
    fs::create_directory(link);
    for (const fs::path& entry : place_contents(name, place, server_.version()))
      WEIR_TRY(copy_tree(entry, link / entry.filename()));
  }
  seal(partial.path());
  WEIR_TRY(partial.finish());
  report_kept();
  return {};
}

void Rebuild::report_kept() {
  plan_.keep = false;
  say("the old data is kept in {2}. Remove it when it is no longer needed. To read it, as the "
      "server's user:\n  {1} start -D {0}\n  psql -h {0} -p 5432",
      command::quoted(kept_.string()), command::quoted(server_.program("pg_ctl")), kept_.string());
}

bool Rebuild::rewind() {
  if (const Status ready = primary_.checkpoint_after_promotion(); !ready) {
    say("warning: could not request a checkpoint: {}", ready.error().message);
    return false;
  }
  say("running pg_rewind");
  workspace_.begin_rewind();
  Program program = primary_.client({server_.program("pg_rewind"), "--progress",
                                     "--no-ensure-shutdown", "-D", workspace_.scratch()},
                                    "--source-server");
  if (!server_.setting("restore_command").empty())
    program.argv.emplace_back("--restore-target-wal");
  program.directory = server_.directory(); // restore_command may have relative paths
  workspace_.lend_control_file();
  const bool is_usable = run_program(program).ok && has_wal_to_replay();
  workspace_.take_back_control_file();
  return is_usable;
}

// pg_rewind succeeds even if WAL that the server must replay first is gone from both servers.
bool Rebuild::has_wal_to_replay() const {
  const std::string label = read_text(workspace_.scratch() / "backup_label");
  constexpr std::string_view kStart = "START WAL LOCATION: ";
  if (!label.starts_with(kStart)) return false;
  const auto start =
      parse_lsn(label.substr(kStart.size(), label.find(' ', kStart.size()) - kStart.size()));
  if (!start) return false;
  const Peer& primary = primary_.peer();
  const std::uint64_t size = data_->segment_size();
  for (std::uint64_t at = *start - *start % size; at < primary.lsn; at += size) {
    const std::string segment = segment_to_replay(primary.history, at, size);
    if (!fs::exists(workspace_.scratch() / "pg_wal" / segment) &&
        !archive_has(options_, server_, segment)) {
      say("neither server nor the archive has the WAL file {}", segment);
      return false;
    }
  }
  return true;
}

// pg_basebackup needs an empty directory. If `place` has other files, a subdirectory serves.
Result<fs::path> Rebuild::empty_place(const std::string& name, fs::path place,
                                      const std::string& slot) const {
  if (!entries_of(place).empty()) place /= slot;
  if (!entries_of(place).empty())
    return failure(fmt::format("{} is not empty", place.string()), "Move its contents away.");
  make_own_directory(place);
  workspace_.set_place(name, place);
  return place;
}

Status Rebuild::base_backup(const std::string& slot) {
  WEIR_TRY(primary_.refresh());
  const auto tablespaces = primary_.tablespaces();
  if (!tablespaces) return fail(tablespaces.error());
  // If both fit, the old data stays until the new is complete, so that a failure loses nothing.
  const bool both_fit =
      fs::exists(workspace_.old_data()) && places_.empty() && tablespaces->empty() &&
      disk_of(server_.directory()).available / 5 * 4 > primary_.tablespace_size("").value_or(0);
  const auto release_old_data = [this] {
    if (!plan_.keep) return;
    seal(workspace_.old_data());
    rename_durably(workspace_.old_data(), kept_);
    report_kept();
  };
  if (!both_fit) {
    release_old_data();
    workspace_.discard_data();
  }
  std::vector<std::string> argv{server_.program("pg_basebackup"),
                                "--no-password",
                                "--progress",
                                "--checkpoint=fast",
                                "--wal-method=stream",
                                "--slot=" + slot,
                                "--pgdata=" + workspace_.new_data().string()};
  if (places_.contains("pg_wal")) {
    if (entries_of(places_.at("pg_wal")).empty())
      make_own_directory(places_.at("pg_wal")); // a new disk
    argv.push_back("--waldir=" + Workspace::annex("pg_wal", places_.at("pg_wal")).string());
  }
  for (const auto& [oid, location] : *tablespaces) {
    const auto place = empty_place(oid, place_of(oid, location), slot);
    if (!place) return fail(place.error());
    argv.push_back(fmt::format("--tablespace-mapping={}={}",
                               boost::replace_all_copy(location, "=", "\\="),
                               boost::replace_all_copy(place->string(), "=", "\\=")));
  }
  say("running pg_basebackup");
  if (!run_program(primary_.client(argv, "--dbname")).ok) return failure("pg_basebackup failed");
  release_old_data();
  if (fs::exists(workspace_.old_data()))
    rename_durably(workspace_.old_data(), workspace_.scratch());
  return {};
}

} // namespace weir::rejoin
