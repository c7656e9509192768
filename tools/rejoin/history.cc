#include "tools/rejoin/history.h"

#include <fmt/format.h>

#include <algorithm>
#include <sstream>

#include "common/base/lsn.h"
#include "common/base/text_lines.h"

namespace weir::rejoin {

std::optional<History> parse_history(std::uint32_t id, std::string_view text) {
  History history;
  std::uint64_t begin = 0;
  for (const std::string_view line : text_lines(text)) {
    const std::size_t first = line.find_first_not_of(" \t");
    if (first == std::string_view::npos || line[first] == '#') continue;
    std::istringstream fields{std::string(line)};
    std::uint32_t parent = 0;
    std::string position;
    fields >> parent >> position;
    const auto end = parse_lsn(position);
    const bool in_order = parent < id && (history.empty() || parent > history.back().id);
    if (!end || !in_order) return std::nullopt;
    history.push_back({parent, begin});
    begin = *end;
  }
  if (history.empty() && id != 1) return std::nullopt;
  history.push_back({id, begin});
  return history;
}

std::optional<std::uint64_t> fork_point(const History& one, const History& other) {
  const auto [left, right] = std::ranges::mismatch(one, other);
  if (left == one.end() && right == other.end()) return std::nullopt;
  if (left == one.end()) return right->begin;
  if (right == other.end()) return left->begin;
  return std::min(left->begin, right->begin);
}

bool descends_from(const History& later, const History& earlier) {
  return later.size() > earlier.size() && std::equal(earlier.begin(), earlier.end(), later.begin());
}

std::uint32_t timeline_at(const History& history, std::uint64_t lsn) {
  std::uint32_t id = history.front().id;
  for (const Timeline& timeline : history) {
    if (timeline.begin <= lsn) id = timeline.id;
  }
  return id;
}

std::string segment_name(std::uint32_t timeline, std::uint64_t lsn, std::uint64_t segment_size) {
  return fmt::format("{:08X}{:08X}{:08X}", timeline, lsn >> 32U,
                     (lsn & 0xFFFFFFFFU) / segment_size);
}

std::string segment_to_replay(const History& history, std::uint64_t lsn,
                              std::uint64_t segment_size) {
  const std::uint64_t last_byte = lsn - lsn % segment_size + segment_size - 1;
  return segment_name(timeline_at(history, last_byte), lsn, segment_size);
}

} // namespace weir::rejoin
