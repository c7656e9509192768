// Timeline histories. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::rejoin {

struct Timeline {
  std::uint32_t id = 1;
  std::uint64_t begin = 0; // the WAL position at which it left its parent
  bool operator==(const Timeline&) const = default;
};

// From the oldest timeline to the current one. Never empty.
using History = std::vector<Timeline>;

// The history of timeline `id` from the text of its history file. Timeline 1 has an empty text.
// Nothing if the text is malformed or missing.
std::optional<History> parse_history(std::uint32_t id, std::string_view text);

// The first position at which the WAL of the two may differ. Nothing for equal histories.
std::optional<std::uint64_t> fork_point(const History& one, const History& other);

// Whether `later` came from the current timeline of `earlier` by one or more promotions.
bool descends_from(const History& later, const History& earlier);

std::uint32_t timeline_at(const History& history, std::uint64_t lsn);

std::string segment_name(std::uint32_t timeline, std::uint64_t lsn, std::uint64_t segment_size);

// The segment from which recovery reads `lsn`: that of the latest timeline that begins in or before
// it.
std::string segment_to_replay(const History& history, std::uint64_t lsn,
                              std::uint64_t segment_size);

} // namespace weir::rejoin
