#include "child/protocol/ignored_replies.h"

#include "common/wire/backend.h"
#include "common/wire/frame.h"

namespace weir::child {

bool IgnoredReplies::filter(Bytes bytes, std::string& kept) {
  constexpr std::size_t kLongestMessage = 64U << 10U;
  partial_ += as_text(bytes);
  Bytes rest = as_bytes(partial_);
  while (outstanding_ > 0) {
    const wire::FrameHeader header = wire::peek_frame(wire::Direction::FromServer, rest);
    if (header.status == wire::FrameStatus::NeedMore) break;
    if (header.status != wire::FrameStatus::Ok || header.total() > kLongestMessage) return false;
    if (header.total() > rest.size()) break;
    if (!take(header.tag, rest.first(header.total()), kept)) return false;
    rest = rest.subspan(header.total());
  }
  if (outstanding_ == 0) kept += as_text(rest);
  partial_.erase(0, outstanding_ == 0 ? partial_.size() : partial_.size() - rest.size());
  return true;
}

bool IgnoredReplies::take(char tag, Bytes message, std::string& kept) {
  const auto severity = [&] {
    return wire::parse_error_fields(message.subspan(5)).value_or(wire::ErrorFields{}).severity;
  };
  switch (tag) {
  case '1':
  case '2':
  case '3':
  case 'n':
  case 'C': return true;
  case 'Z': --outstanding_; return wire::parse_ready_for_query(message.subspan(5)) == 'I';
  case 'N':
    // A server that crashes sends a warning. Other notices are about the ended transaction.
    if (severity() != "WARNING") return true;
    break;
  case 'E':
    if (severity() == "ERROR") return false;
    outstanding_ = 0;
    break;
  case 'A':
  case 'S': break;
  default: return false;
  }
  kept += as_text(message);
  return true;
}

} // namespace weir::child
