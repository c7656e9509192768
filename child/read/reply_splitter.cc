#include "child/read/reply_splitter.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "common/wire/frame.h"

namespace weir::child {

ReplySplitter::Piece ReplySplitter::next(Bytes bytes) {
  constexpr std::string_view kReadTags = "DTC12ENnZ";
  constexpr std::string_view kIdle("Z\0\0\0\5I", 6);
  std::size_t end = message_left_; // of the last message seen, possibly beyond the bytes
  while (end < bytes.size()) {
    const Bytes rest = bytes.subspan(end);
    const wire::FrameHeader header = wire::peek_frame(wire::Direction::FromServer, rest);
    if (header.status == wire::FrameStatus::NeedMore) break;
    if (header.status != wire::FrameStatus::Ok ||
        kReadTags.find(header.tag) == std::string_view::npos)
      return {Kind::Invalid};
    if (header.tag != 'Z') {
      end += header.total();
      continue;
    }
    if (rest.size() < kIdle.size()) break;
    if (!as_text(rest).starts_with(kIdle)) return {Kind::Invalid};
    end += kIdle.size();
    message_left_ = 0;
    const bool is_large = std::exchange(in_large_reply_, false) || end > kMaxReply;
    return {is_large ? Kind::LargeEnd : Kind::Whole, end};
  }
  in_large_reply_ = in_large_reply_ || end > kMaxReply;
  const std::size_t taken = in_large_reply_ ? std::min(end, bytes.size()) : 0;
  if (taken == 0) return {};
  message_left_ = end - taken;
  return {Kind::LargePart, taken};
}

} // namespace weir::child
