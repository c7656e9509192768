#include "tools/rejoin/wal_files.h"

#include <algorithm>

#include "common/command/placeholders.h"
#include "tools/rejoin/data_names.h"

namespace weir::rejoin {

std::optional<WalFile> parse_wal_name(std::string_view name, std::uint64_t segment_size) {
  const std::string text(name);
  if (name.find_first_of("0123456789ABCDEF") != 0 || name.find('\0') != std::string_view::npos ||
      !is_postgres_path("pg_wal/" + text))
    return std::nullopt;
  const auto field = [&text](std::size_t at) {
    return std::stoull(text.substr(at, 8), nullptr, 16);
  };
  const auto timeline = static_cast<std::uint32_t>(field(0));
  if (name.ends_with(".history")) return WalFile{WalFile::Kind::TimelineHistory, timeline};
  const std::uint64_t begin = (field(8) << 32U) + field(16) * segment_size;
  WalFile file{WalFile::Kind::Segment, timeline, begin, begin + segment_size};
  if (name.ends_with(".partial")) file.kind = WalFile::Kind::Partial;
  if (name.ends_with(".backup")) file.kind = WalFile::Kind::BackupLabel;
  return file;
}

bool is_common_wal(const WalFile& file, const History& local, const History& primary) {
  const auto common_end = std::ranges::mismatch(local, primary).in1;
  if (std::ranges::count(local.begin(), common_end, file.timeline, &Timeline::id) == 0)
    return false;
  if (file.end > fork_point(local, primary).value_or(file.end)) return false;
  return file.kind != WalFile::Kind::Segment || timeline_at(primary, file.end - 1) == file.timeline;
}

std::string wal_command(std::string_view command, std::string_view name, std::string_view path) {
  const std::string oldest_needed(24, '0'); // no file may be removed from the archive
  return command::expand_unquoted(
      command, {{'f', std::string(name)}, {'p', std::string(path)}, {'r', oldest_needed}});
}

} // namespace weir::rejoin
