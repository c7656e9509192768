// What becomes of the files in pg_wal when a server rejoins. Pure.
#pragma once

#include "tools/rejoin/history.h"

namespace weir::rejoin {

struct WalFile {
  enum class Kind { Segment, Partial, BackupLabel, TimelineHistory };
  Kind kind = Kind::Segment;
  std::uint32_t timeline = 0;
  std::uint64_t begin = 0; // the segment's range; 0 for a timeline history
  std::uint64_t end = 0;
};

// Nothing for any other name.
std::optional<WalFile> parse_wal_name(std::string_view name, std::uint64_t segment_size);

// Whether `file`, of a server with the history `local`, is also part of the primary's history.
// Other files must stay out of the archive. That includes the segment of the fork, whose common
// part the primary has copied to its own timeline.
bool is_common_wal(const WalFile& file, const History& local, const History& primary);

// archive_command or restore_command with its placeholders replaced, as PostgreSQL does it: without
// quotes. `name` and `path` must therefore need none.
std::string wal_command(std::string_view command, std::string_view name, std::string_view path);

} // namespace weir::rejoin
