#include "child/read/read_shape.h"

#include <array>

#include "common/base/number.h"
#include "common/wire/frame.h"

namespace weir::child {

ReadShape::ReadShape(const Batch& batch) {
  if (!batch.extended()) return;
  form_ = batch.items.front().parses() ? Form::Unnamed : Form::Prepared;
  is_described_ = batch.items[batch.items.size() - 3].what == Sent::DescribePortal;
}

std::string_view ReadShape::tags_before_rows() const {
  switch (form_) {
  case Form::Simple: return "T";
  case Form::Unnamed: return is_described_ ? "12T" : "12";
  case Form::Prepared: return is_described_ ? "2T" : "2";
  }
  return {};
}

std::optional<std::string_view> ReadShape::match_reply(Bytes bytes, char status) const {
  constexpr std::size_t kTagAndLength = 5;
  const std::array<char, kReadySize> ready{'Z', 0, 0, 0, 5, status};
  if (!as_text(bytes).ends_with(std::string_view(ready.data(), ready.size()))) return std::nullopt;
  std::string_view expected = tags_before_rows();
  for (Bytes rest = bytes.first(bytes.size() - kReadySize); !rest.empty();) {
    const wire::FrameHeader header = wire::peek_frame(wire::Direction::FromServer, rest);
    if (header.status != wire::FrameStatus::Ok || header.total() > rest.size()) break;
    if (!expected.empty()) {
      if (header.tag != expected.front()) break;
      expected.remove_prefix(1);
    } else if (header.tag == 'C' && header.total() == rest.size() && rest.size() > kTagAndLength) {
      return as_text(rest.subspan(kTagAndLength, rest.size() - kTagAndLength - 1));
    } else if (header.tag != 'D') {
      break;
    }
    rest = rest.subspan(header.total());
  }
  return std::nullopt;
}

std::uint64_t rows_in_tag(std::string_view tag) {
  return parse_number<std::uint64_t>(tag.substr(tag.rfind(' ') + 1)).value_or(0);
}

} // namespace weir::child
