#include "tools/rejoin/local_data.h"

#include <algorithm>
#include <fstream>

#include "common/base/lsn.h"
#include "tools/rejoin/report.h"

namespace weir::rejoin {
namespace {

// The control file lags behind a promotion or a timeline switch until the next checkpoint.
std::uint32_t latest_timeline(const Settings& control, const fs::path& wal) {
  constexpr std::size_t kSegmentNameLength = 24;
  std::uint64_t latest =
      std::max(number_in(value_of(control, "Latest checkpoint's TimeLineID")),
               number_in(value_of(control, "Min recovery ending loc's timeline")));
  const std::string state = value_of(control, "Database cluster state");
  const bool is_standby = state == "in archive recovery" || state == "shut down in recovery";
  for (const fs::path& file : entries_of(wal)) {
    const std::string name = file.filename();
    const bool is_segment = name.size() == kSegmentNameLength &&
                            name.find_first_not_of("0123456789ABCDEF") == std::string::npos;
    // pg_rewind can leave segments of the timeline that it has undone, without its history.
    const bool is_abandoned = is_standby && !fs::exists(wal / (name.substr(0, 8) + ".history"));
    if (is_segment && !is_abandoned)
      latest = std::max<std::uint64_t>(latest, std::stoul(name.substr(0, 8), nullptr, 16));
  }
  return static_cast<std::uint32_t>(latest);
}

} // namespace

LocalData::LocalData(const LocalServer& server)
    : server_(server), has_backup_label_(fs::exists(server.directory() / "backup_label")) {
  const fs::path wal = server.directory() / "pg_wal";
  // A running server may be writing the file, and the checksum then fails.
  for (int attempt = 0; attempt < 2 && control_.empty(); ++attempt)
    control_ = server.control_data();
  const std::uint32_t id = latest_timeline(control_, wal);
  const auto history = parse_history(id, read_text(wal / fmt::format("{:08X}.history", id)));
  if (history) history_ = *history;
  if (!history || segment_size() == 0) control_.clear();
}

std::uint64_t LocalData::position(const char* label) const {
  return parse_lsn(value_of(control_, label)).value_or(0);
}

std::uint64_t LocalData::segment_size() const {
  return number_in(value_of(control_, "Bytes per WAL segment"));
}

std::vector<std::string> logical_slots_in(const fs::path& directory) {
  std::vector<std::string> names;
  for (const fs::path& slot : entries_of(directory / "pg_replslot")) {
    if (!slot.has_extension() && is_logical_slot(read_text(slot / "state")))
      names.push_back(slot.filename());
  }
  return names;
}

std::uint64_t LocalData::chosen_up_to() const {
  std::uint64_t timeline = 0;
  for (const fs::path& slot : entries_of(server_.directory() / "pg_replslot"))
    timeline = std::max(timeline, mark_timeline(slot.filename().string(), "primary"));
  return timeline;
}

bool LocalData::ran_as_primary() const {
  // A base backup has the control file of its source until it is first started.
  return readable() && !has_backup_label_ && state() != "in archive recovery" &&
         state() != "shut down in recovery";
}

LocalState::Kind LocalData::kind() const {
  if (fs::exists(server_.directory() / "standby.signal")) return LocalState::Kind::Standby;
  const bool recovers = fs::exists(server_.directory() / "recovery.signal");
  return ran_as_primary() && !recovers ? LocalState::Kind::Primary : LocalState::Kind::Restore;
}

std::string LocalData::rewind_obstacle() const {
  if (has_backup_label_) return "pg_rewind cannot work on a backup that was never started";
  if (logs_hint_bits(control_)) return {};
  return "pg_rewind needs wal_log_hints or data checksums on this server";
}

std::string LocalData::private_configuration() const {
  std::string text = "listen_addresses = ''\nport = 5432\nmax_replication_slots = 1000\n"
                     "min_wal_size = 2GB\nmax_wal_size = 4GB\nautovacuum = off\n";
  // Before PostgreSQL 18, max_replication_slots limits the origins too.
  if (server_.version() >= 18) text += setting_line("max_active_replication_origins", "1000");
  const Settings recorded{{"wal_level", "wal_level"},
                          {"wal_log_hints", "wal_log_hints"},
                          {"max_connections", "max_connections"},
                          {"max_worker_processes", "max_worker_processes"},
                          {"max_wal_senders", "max_wal_senders"},
                          {"max_prepared_transactions", "max_prepared_xacts"},
                          {"max_locks_per_transaction", "max_locks_per_xact"},
                          {"track_commit_timestamp", "track_commit_timestamp"}};
  for (const auto& [name, label] : recorded) {
    const std::string value = value_of(control_, label + " setting");
    if (!value.empty()) text += setting_line(name, value);
  }
  return text + setting_line("wal_keep_size", kKeepAllWal);
}

LocalData::Scan LocalData::scan_wal(std::uint64_t from, Until until) const {
  Scan scan;
  const fs::path wal = server_.directory() / "pg_wal";
  const std::uint32_t timeline = timeline_at(history_, from);
  const auto segment = [&](std::uint64_t lsn) {
    return segment_name(timeline, lsn, segment_size());
  };
  if (!fs::exists(wal / segment(from))) return scan;
  // Without named segments, pg_waldump takes their size from any file, and fails on an unused one.
  std::uint64_t last = from;
  while (fs::exists(wal / segment(last + segment_size()))) last += segment_size();
  scan.failed = true;
  const auto on_line = [&scan, until](std::string_view line) {
    if (line.find("could not find a valid record after") != std::string_view::npos)
      scan.failed = false;
    const std::size_t at = line.find("lsn: ");
    if (!line.starts_with("rmgr: ") || at == std::string_view::npos) return true;
    scan.failed = false;
    scan.last_record = parse_lsn(line.substr(at + 5, line.find(',', at) - at - 5));
    const bool commits = line.find("desc: COMMIT") != std::string_view::npos ||
                         line.find("desc: PREPARE") != std::string_view::npos;
    if (line.starts_with("rmgr: Transaction") && commits) scan.has_commit = true;
    return until == Until::End || !scan.has_commit;
  };
  run_program({.argv = {server_.program("pg_waldump"), "-p", wal, "-s", format_lsn(from),
                        segment(from), segment(last)},
               .on_line = on_line});
  return scan;
}

std::optional<bool> LocalData::has_same_wal(const Primary& primary, std::uint64_t end) const {
  constexpr std::uint64_t kComparedBytes = 8192;
  // The previous segment may end in padding, which proves nothing.
  std::string own(std::min(end % segment_size(), kComparedBytes), '\0');
  if (own.empty()) return std::nullopt;
  const std::uint64_t begin = end - own.size();
  const std::string name = segment_name(timeline_at(history_, end - 1), begin, segment_size());
  std::ifstream file(server_.directory() / "pg_wal" / name, std::ios::binary);
  file.seekg(static_cast<std::streamoff>(begin % segment_size()));
  if (!file.read(own.data(), std::ssize(own))) return std::nullopt;
  const std::string other = primary.read_wal(begin, own.size());
  return other.size() == own.size() ? std::optional(other == own) : std::nullopt;
}

bool LocalData::wal_reaches(std::uint64_t lsn) const {
  const std::uint64_t from = std::max(checkpoint(), history_.back().begin);
  if (from >= lsn) return true;
  const auto segment = [this](std::uint64_t at) {
    return segment_name(history_.back().id, at, segment_size());
  };
  const Finished read = run_program(
      {.argv = {server_.program("pg_waldump"), "--quiet", "-p", server_.directory() / "pg_wal",
                "-s", format_lsn(from), "-e", format_lsn(lsn), segment(from), segment(lsn - 1)}});
  return read.ok;
}

// A backup that became a standby is writable only on a later timeline.
bool LocalData::began_as_writable_backup() const {
  const std::string line = fmt::format("\nSTART TIMELINE: {}\n", history_.back().id);
  return read_text(server_.directory() / "backup_label.old").find(line) != std::string::npos;
}

LocalData::Comparison LocalData::compare_with(const Primary& primary) const {
  Comparison found = compare_timelines(primary.peer());
  if (found.divergence == Divergence::Unrelated) return found;
  // A replaced primary has all WAL up to the fork, because its successor has received it.
  const std::uint64_t common_end = ran_as_primary()
                                       ? fork_point(history_, primary.peer().history).value_or(0)
                                       : found.needed_from;
  const std::optional<bool> is_same = has_same_wal(primary, common_end);
  found.is_verified = is_same.value_or(false);
  const auto looks_restored = [&] {
    return ran_as_primary() && (began_as_writable_backup() || !wal_reaches(common_end));
  };
  if (is_same ? !*is_same : looks_restored()) found.divergence = Divergence::Restored;
  return found;
}

LocalData::Comparison LocalData::compare_timelines(const Peer& primary) const {
  if (!readable()) return {};
  const std::uint64_t checkpoint = this->checkpoint();
  const std::uint64_t replayed = position("Minimum recovery ending location");
  const auto fork = fork_point(history_, primary.history);
  if (fork) {
    const Scan scan = scan_wal(*fork, Until::Commit);
    const bool on_last_timeline = timeline_at(history_, *fork) == history_.back().id;
    // WAL that cannot be read may hold records.
    const bool may_have_later_records = scan.failed || scan.last_record;
    // The WAL at the fork may have been removed since. `checkpoint` is the start of a record, and
    // `replayed` the end of one.
    const bool control_file_is_later = checkpoint >= *fork || replayed > *fork;
    const bool has_own_timeline = history_.back().begin >= *fork;
    const bool diverged = may_have_later_records || control_file_is_later || has_own_timeline;
    // The scan proves that there is no commit only if it has reached the last checkpoint.
    const bool scanned_all =
        on_last_timeline && scan.last_record && *scan.last_record >= checkpoint;
    if (diverged)
      return {scanned_all && !scan.has_commit ? Divergence::NoCommits : Divergence::Commits, *fork};
  } else if (ran_as_primary()) {
    return {};
  }
  const std::uint64_t known = std::max({checkpoint, replayed, history_.back().begin});
  const std::uint64_t end = scan_wal(known, Until::End).last_record.value_or(known);
  // A running standby may have received more since the primary was queried.
  if (!fork && end > primary.lsn && server_.pid() == 0) return {};
  return {Divergence::None, std::min(end, primary.lsn)};
}

} // namespace weir::rejoin
