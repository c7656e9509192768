#include "cli/rejoin/rebuild.h"

#include <unistd.h>

#include <array>
#include <cstdlib>
#include <ctime>

#include "cli/rejoin/report.h"
#include "common/base/lsn.h"
#include "common/command/placeholders.h"

namespace weir::rejoin {
namespace {

// Beside the data directory. The parent of a mount point is often root's, and then it is the
// owner's home directory.
fs::path name_for_old_data(const fs::path& directory, fs::path parent) {
  if (parent.empty()) {
    parent = directory.parent_path();
    const char* home = std::getenv("HOME");
    const bool home_is_outside =
        home != nullptr && !(std::string(home) + "/").starts_with(directory.string() + "/");
    if (::eaccess(parent.c_str(), W_OK) != 0 && home_is_outside) parent = home;
  }
  std::array<char, 32> date{};
  const std::time_t now = std::time(nullptr);
  std::tm fields{};
  std::strftime(date.data(), date.size(), "%Y%m%d-%H%M%S", ::localtime_r(&now, &fields));
  const std::string name = parent / (directory.filename().string() + ".replaced." + date.data());
  fs::path unused = name;
  for (int number = 2; fs::exists(unused); ++number) unused = fmt::format("{}-{}", name, number);
  return unused;
}

tl::unexpected<Error> no_room(const fs::path& where, std::uint64_t needed, std::uint64_t available,
                              const char* hint) {
  return failure(
      fmt::format("not enough disk space in {}: {} MB are needed, and {} MB are available",
                  where.string(), needed >> 20U, available >> 20U),
      hint);
}

Status copy_tree(const fs::path& from, const fs::path& to) {
  const Finished copied = run_program({.argv = {"cp", "-aT", "--reflink=auto", from, to}});
  if (!copied.ok) return failure("could not copy the old data: " + copied.last_line());
  return {};
}

// pg_rewind succeeds even if WAL that the server must replay first is gone from both servers.
bool has_wal_to_replay(const fs::path& directory, const Peer& primary, std::uint64_t segment_size) {
  const std::string label = read_text(directory / "backup_label");
  constexpr std::string_view kStart = "START WAL LOCATION: ";
  if (!label.starts_with(kStart)) return false;
  const auto start =
      parse_lsn(label.substr(kStart.size(), label.find(' ', kStart.size()) - kStart.size()));
  if (!start) return false;
  for (std::uint64_t at = *start - *start % segment_size; at < primary.lsn; at += segment_size) {
    const std::uint32_t timeline = timeline_at(primary.history, at + segment_size - 1);
    if (!fs::exists(directory / "pg_wal" / segment_name(timeline, at, segment_size))) return false;
  }
  return true;
}

std::string mapping_escaped(const std::string& path) {
  std::string out;
  for (const char c : path) out += c == '=' ? std::string("\\=") : std::string(1, c);
  return out;
}

} // namespace

Rebuild::Rebuild(const LocalServer& server, const LocalData* data, Primary& primary, Plan plan,
                 const fs::path& keep_in)
    : server_(server), data_(data), primary_(primary), plan_(std::move(plan)),
      workspace_(server.directory()),
      places_(data != nullptr ? places_of(server.directory()) : workspace_.places()),
      kept_(name_for_old_data(server.directory(), keep_in)) {}

bool Rebuild::can_keep_by_renaming() const {
  return plan_.method == Method::BaseBackup && places_.empty() &&
         on_same_mount(server_.directory(), kept_.parent_path());
}

Status Rebuild::check_space() const {
  constexpr const char* kKeepHint =
      "Choose another place with --keep-in DIR, or discard the old data with --keep never.";
  const fs::path& directory = server_.directory();
  const std::uint64_t old_size = tree_size(directory);
  const fs::path parent = kept_.parent_path();
  if (plan_.keep && ::eaccess(parent.c_str(), W_OK) != 0)
    return failure(fmt::format("cannot keep the old data in {}", parent.string()), kKeepHint);
  if (plan_.keep && !can_keep_by_renaming() && free_space({parent}) < old_size)
    return no_room(parent, old_size, free_space({parent}), kKeepHint);
  if (plan_.method != Method::BaseBackup) return {};

  std::vector<fs::path> paths{directory};
  for (const auto& [oid, location] : primary_.tablespaces().value_or(Settings{}))
    paths.emplace_back(places_.contains(oid) ? places_.at(oid) : location);
  const bool old_data_stays = plan_.keep && on_same_mount(directory, parent);
  const std::uint64_t available = free_space(paths) + (old_data_stays ? 0 : old_size);
  const std::uint64_t needed = primary_.data_size();
  if (available >= needed) return {};
  return no_room(directory, needed, available, old_data_stays ? kKeepHint : "");
}

Result<fs::path> Rebuild::run(const std::string& slot) {
  if (data_ != nullptr) {
    workspace_.stage();
    prepare_old_data();
    if (plan_.keep && !can_keep_by_renaming()) WEIR_TRY(keep_by_copying());
  }
  if (plan_.method == Method::Rewind) {
    WEIR_TRY(primary_.refresh());
    if (rewind()) return workspace_.scratch();
    say("pg_rewind did not produce a usable standby, so the primary is copied instead");
    plan_.method = Method::BaseBackup;
    WEIR_TRY(check_space());
  }
  WEIR_TRY(base_backup(slot));
  return workspace_.new_data();
}

// pg_rewind needs a clean shutdown, and so does opening the kept data read-only. pg_rewind's own
// crash recovery would remove the WAL that it then reads.
void Rebuild::prepare_old_data() const {
  const fs::path old = workspace_.old_data();
  write_text(old / "postgresql.conf", data_->private_configuration());
  const bool needs_recovery =
      plan_.method == Method::Rewind || (plan_.keep && data_->ran_as_primary());
  if (!needs_recovery || data_->shut_down_cleanly()) return;
  say("running crash recovery");
  const Finished recovered =
      run_program({.argv = {server_.program("postgres"), "--single", "-D", old, "template1"}});
  if (!recovered.ok) say("warning: crash recovery failed: {}", recovered.last_line());
}

// The copy starts as a standby without a primary, and only its owner can connect.
void Rebuild::seal(const fs::path& copy) const {
  write_text(copy / "standby.signal", "");
  write_text(copy / "pg_hba.conf", "local all all trust\n");
  write_text(copy / "pg_ident.conf", "");
  std::string settings =
      data_->private_configuration() +
      setting_line("unix_socket_directories", cli::double_quoted(kept_.string())) +
      setting_line("unix_socket_permissions", "0700");
  if (!places_.empty()) settings += setting_line("allow_in_place_tablespaces", "on");
  write_text(copy / "postgresql.conf", settings);
}

Status Rebuild::keep_by_copying() {
  say("copying the old data to {}", kept_.string());
  const fs::path old = workspace_.old_data();
  const fs::path partial =
      kept_.parent_path() / (server_.directory().filename() += ".partial_copy");
  const auto copy_all = [&]() -> Status {
    WEIR_TRY(copy_tree(old, partial));
    for (const auto& [name, place] : places_) {
      const fs::path link = name == "pg_wal" ? partial / name : partial / "pg_tblspc" / name;
      fs::remove(link);
      fs::create_directory(link);
      for (const fs::path& entry :
           name == "pg_wal" ? entries_of(place)
                            : tablespace_contents(place, read_text(old / "PG_VERSION"))) {
        if (entry.filename() != "lost+found") WEIR_TRY(copy_tree(entry, link / entry.filename()));
      }
    }
    if (!run_program({.argv = {"sync", "-f", partial}}).ok)
      return failure("could not flush the copy of the old data");
    return {};
  };
  fs::remove_all(partial);
  // From its first moment the copy must not start writable, on the links of the original.
  fs::create_directory(partial, old);
  write_text(partial / "standby.signal", "");
  if (Status copied = copy_all(); !copied) {
    fs::remove_all(partial);
    return copied;
  }
  seal(partial);
  rename_durably(partial, kept_);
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
  const fs::path target = workspace_.scratch();
  rename_durably(workspace_.old_data(), target);
  const Program program = primary_.client(
      {server_.program("pg_rewind"), "--progress", "--no-ensure-shutdown", "-D", target},
      "--source-server");
  return run_program(program).ok &&
         has_wal_to_replay(target, primary_.peer(), data_->segment_size());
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
  const bool both_fit = fs::exists(workspace_.old_data()) && places_.empty() &&
                        tablespaces->empty() &&
                        free_space({server_.directory()}) / 5 * 4 > primary_.data_size();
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
  Settings wanted = *tablespaces;
  if (places_.contains("pg_wal")) wanted["pg_wal"] = "";
  for (const auto& [name, location] : wanted) {
    const auto place = empty_place(name, places_.contains(name) ? places_[name] : location, slot);
    if (!place) return fail(place.error());
    argv.push_back(name == "pg_wal"
                       ? "--waldir=" + place->string()
                       : fmt::format("--tablespace-mapping={}={}", mapping_escaped(location),
                                     mapping_escaped(*place)));
  }
  say("running pg_basebackup");
  if (!run_program(primary_.client(argv, "--dbname")).ok) return failure("pg_basebackup failed");
  release_old_data();
  if (fs::exists(workspace_.old_data()))
    rename_durably(workspace_.old_data(), workspace_.scratch());
  return {};
}

} // namespace weir::rejoin
