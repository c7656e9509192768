#include "tools/rejoin/old_wal.h"

#include <algorithm>
#include <array>
#include <bit>
#include <fstream>

#include "common/base/clock.h"
#include "tools/rejoin/kept_files.h"
#include "tools/rejoin/report.h"
#include "tools/rejoin/wal_files.h"

namespace weir::rejoin {
namespace {

fs::path archive_status(const fs::path& file, const char* status) {
  return file.parent_path() / "archive_status" / (file.filename() += status);
}

// A recycled segment has its future name, and its old address in the first page header.
bool is_written_segment(const fs::path& path, const WalFile& file) {
  std::array<char, 8> address{};
  std::ifstream(path, std::ios::binary).seekg(8).read(address.data(), address.size());
  return file.kind == WalFile::Kind::Segment && std::bit_cast<std::uint64_t>(address) == file.begin;
}

Finished run_as_server(const Options& options, const LocalServer& server,
                       const std::string& command) {
  return run_program({.argv = {"timeout", "-s", "KILL", std::to_string(options.timeout_seconds),
                               "/bin/sh", "-c", command},
                      .directory = server.directory()});
}

} // namespace

OldWal::OldWal(const Options& options, const LocalServer& server, const LocalData& data,
               const Peer& primary, const Plan& plan)
    : options_(options), server_(server),
      is_related_(data.readable() && !plan.has_foreign_wal &&
                  (data.history() != primary.history || !data.ran_as_primary())) {
  const std::string mode = server.setting("archive_mode");
  const bool was_archiving =
      is_related_ && data.ran_as_primary() && (mode == "on" || mode == "always");
  std::vector<fs::path> paths = entries_of(server.directory() / "pg_wal");
  std::ranges::sort(paths);
  for (const fs::path& path : paths) {
    const auto file = parse_wal_name(path.filename().string(), data.segment_size());
    if (!file) continue;
    const bool common = is_related_ && is_common_wal(*file, data.history(), primary.history);
    const bool written = is_written_segment(path, *file);
    // A crash can come between the end of a segment and its .ready file.
    const bool waits = fs::exists(archive_status(path, ".ready")) ||
                       (was_archiving && written && !fs::exists(archive_status(path, ".done")));
    if (waits && (common || !is_related_)) unarchived_.push_back(path);
    if (!common && (written || !is_related_)) diverged_.push_back(path);
  }
}

std::string OldWal::archive_obstacle() const {
  if (!is_related_) return "they may differ from the primary's files of the same names";
  if (server_.setting("archive_mode") == "off") return "archive_mode is off";
  if (!server_.setting("archive_library").empty()) return "only the server can run archive_library";
  return server_.setting("archive_command").empty() ? "archive_command is empty" : "";
}

Status OldWal::check(bool keeps_diverged) const {
  std::vector<fs::path> files = keeps_diverged ? diverged_ : std::vector<fs::path>{};
  if (!unarchived_.empty() && !archive_obstacle().empty())
    files.insert(files.end(), unarchived_.begin(), unarchived_.end());
  return files.empty() ? Status{} : check_room(files);
}

Result<fs::path> OldWal::archive() const {
  if (unarchived_.empty()) return {};
  std::string reason = archive_obstacle();
  const std::string command = reason.empty() ? server_.setting("archive_command") : "";
  if (!command.empty()) say("archiving {} WAL files with archive_command", unarchived_.size());
  // One failure may only mean that the archive has that file. An archive that hangs must not cost
  // the timeout for each file.
  Monotonic::duration patience = std::chrono::seconds(options_.timeout_seconds);
  std::vector<fs::path> left;
  for (const fs::path& file : unarchived_) {
    if (command.empty() || patience.count() <= 0) {
      left.push_back(file);
      continue;
    }
    const std::string name = file.filename();
    const Monotonic began = monotonic_now();
    const Finished run =
        run_as_server(options_, server_, wal_command(command, name, "pg_wal/" + name));
    if (run.ok || archive_has(options_, server_, name)) {
      write_text(archive_status(file, ".done"), "");
      fs::remove(archive_status(file, ".ready"));
      continue;
    }
    patience -= monotonic_now() - began;
    reason = patience.count() > 0 ? "archive_command failed" : "archive_command timed out";
    if (!run.output.empty()) reason += ": " + run.last_line();
    left.push_back(file);
  }
  if (left.empty()) return {};
  say("warning: {} WAL files were not archived, because {}", left.size(), reason);
  return keep(left, "unarchived").transform([this](const fs::path& kept) {
    say("warning: they are kept in {}", kept.string());
    return is_related_ ? kept : fs::path(); // otherwise they are not part of this history
  });
}

Status OldWal::keep_diverged() const {
  return keep(diverged_, "diverged").transform([](const fs::path& kept) {
    say("the diverged WAL is kept in {}. Remove it when it is no longer needed", kept.string());
  });
}

Status OldWal::check_room(const std::vector<fs::path>& files) const {
  const fs::path parent = keeping_place(server_.directory(), options_.keep_in);
  WEIR_TRY(check_keeping_place(server_.directory(), parent));
  std::uint64_t bytes = 0;
  for (const fs::path& file : files) bytes += size_or_zero(file);
  return check_disks({{disk_of(parent), bytes}},
                     "Choose another place for the WAL files with --keep-in DIR.");
}

Result<fs::path> OldWal::keep(const std::vector<fs::path>& files, const char* kind) const {
  WEIR_TRY(check_room(files));
  fs::path kept = kept_name(server_.directory(), options_.keep_in, kind);
  // A truncated segment must never look like one to archive.
  const PartialCopy partial(server_.directory(), kept);
  for (const fs::path& file : files) fs::copy_file(file, partial.path() / file.filename());
  WEIR_TRY(partial.finish());
  return kept;
}

bool archive_has(const Options& options, const LocalServer& server, const std::string& segment) {
  const std::string command = server.setting("restore_command");
  if (command.empty()) return false;
  const TemporaryDirectory scratch;
  const std::string file = scratch.path() / segment;
  return run_as_server(options, server, wal_command(command, segment, file)).ok &&
         size_or_zero(file) > 0;
}

} // namespace weir::rejoin
