// A client that has stopped sending while replies are outstanding. It may still read them, or it
// may be gone. TCP shows the difference only after a write.
#pragma once

#include "child/session/core/client_writer.h"
#include <poll.h>

namespace weir::child {

class HalfClose {
public:
  static constexpr Milliseconds kCheckInterval{200};
  static constexpr Milliseconds kProbeInterval{2000};

  void begin(Monotonic now) {
    since_ = now;
    probe_at_ = now + 2 * kCheckInterval;
  }
  bool active() const { return since_ != Monotonic{}; }
  // It no longer keeps its place in a queue.
  bool expired(Monotonic now) const { return active() && now - since_ >= kCheckInterval; }
  // Writes a redundant ParameterStatus now and then, because the client may still close after it
  // has read one. A later call sees whether the peer has rejected it.
  bool is_gone(int fd, ClientWriter& output, std::string_view server_encoding, Monotonic now) {
    if (now >= probe_at_ && !output.mid_message()) {
      probe_at_ = now + kProbeInterval;
      output.parameter("server_encoding", server_encoding);
    }
    pollfd socket{fd, 0, 0};
    return ::poll(&socket, 1, 0) > 0; // only POLLERR and POLLHUP can be set
  }

private:
  Monotonic since_{};
  Monotonic probe_at_{};
};

} // namespace weir::child
