#include "child/protocol/prelude.h"

#include <algorithm>
#include <string_view>

#include "common/wire/backend.h"
#include "common/wire/frame.h"

namespace weir::child {
namespace {

// ParseComplete, BindComplete, DataRow, CommandComplete, and what a server may say at any time.
constexpr std::string_view kSkipped = "12DCNA";
constexpr std::size_t kLongestLookedAt = 64U << 10U;
constexpr std::size_t kLongestRowKept = 128;

// The server's own error follows all earlier replies, so it proves that the batch has not run. A
// pooler's connection exception does not: the server may have ended before it flushed them.
PreludeAnswers::Outcome outcome_of_error(Bytes bytes, std::size_t size) {
  using enum PreludeAnswers::Outcome;
  if (size > kLongestLookedAt) return Refused;
  if (size > bytes.size()) return Pending;
  const auto fields = wire::parse_error_fields(bytes.subspan(5, size - 5));
  return fields && fields->sqlstate.starts_with("08") ? Lost : Refused;
}

} // namespace

PreludeAnswers::Step PreludeAnswers::read(Bytes bytes, ReportedParameters& parameters) {
  std::size_t at = 0;
  while (at < bytes.size()) {
    const Bytes rest = bytes.subspan(at);
    if (missing_ > 0) {
      const std::size_t here = std::min(missing_, rest.size());
      missing_ -= here;
      at += here;
      continue;
    }
    const wire::FrameHeader header = wire::peek_frame(wire::Direction::FromServer, rest);
    if (header.status == wire::FrameStatus::NeedMore) break;
    if (header.status != wire::FrameStatus::Ok) return {Outcome::Invalid, at};
    if (header.tag == 'E') return {outcome_of_error(rest, header.total()), at};
    if (header.tag == 'D' && !has_seen_row_) {
      const bool is_kept = header.total() <= kLongestRowKept;
      if (is_kept && header.total() > rest.size()) break;
      if (is_kept) first_row_ = as_text(rest.subspan(5, header.total() - 5));
      has_seen_row_ = true;
    }
    if (kSkipped.find(header.tag) != std::string_view::npos) {
      missing_ = header.total();
      continue;
    }
    if ((header.tag != '3' && header.tag != 'S') || header.total() > kLongestLookedAt)
      return {Outcome::Invalid, at};
    if (header.total() > rest.size()) break;
    at += header.total();
    if (header.tag == '3' && --closes_left_ == 0) return {Outcome::Done, at};
    if (header.tag == '3') continue;
    if (const auto told = wire::parse_parameter_status(rest.subspan(5, header.total() - 5)))
      parameters.note(told->name, told->value);
  }
  return {Outcome::Pending, at};
}

} // namespace weir::child
