// Cuts the bytes of a shared server connection into replies, each ending with ReadyForQuery.
// Does no I/O and keeps no bytes: the caller presents again what was not taken.
#pragma once

#include <cstddef>
#include <cstdint>

#include "common/base/bytes.h"

namespace weir::child {

class ReplySplitter {
public:
  static constexpr std::size_t kMaxReply = 32U << 10U;

  enum class Kind : std::uint8_t {
    NeedMore,  // nothing is taken
    Whole,     // one reply of at most kMaxReply bytes
    LargePart, // a part of a larger reply, which goes on
    LargeEnd,  // the last part of one
    Invalid,   // bad framing, or a message after which the connection's state is not known
  };
  struct Piece {
    Kind kind = Kind::NeedMore;
    std::size_t size = 0;
  };
  Piece next(Bytes bytes);

private:
  std::size_t message_left_ = 0; // of a message in a large reply
  bool in_large_reply_ = false;
};

} // namespace weir::child
