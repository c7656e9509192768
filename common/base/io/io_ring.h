// Runs several non-blocking socket operations in one system call (io_uring(7)).
#pragma once

#include <array>
#include <cstddef>
#include <memory>
#include <span>

#include "common/base/bytes.h"
#include "common/base/result.h"

struct io_uring;

namespace weir {

class IoRing {
public:
  // The most operations between two calls of run().
  static constexpr unsigned kEntries = 32;

  // Fails before Linux 5.12, and where io_uring is forbidden, as in most containers. The process
  // must not fork afterwards.
  Status open();
  bool is_open() const { return ring_ != nullptr; }

  // The ring must be open. The memory must stay valid until run() returns.
  void queue_send(int fd, Bytes bytes);
  void queue_receive(int fd, std::span<std::byte> into);
  // Returns each operation's byte count or negative errno, in queue order, valid until the next
  // run(). If there are fewer results than operations, the rest never runs and the ring is closed.
  std::span<const int> run();

private:
  struct CloseRing {
    void operator()(io_uring* ring) const;
  };

  std::unique_ptr<io_uring, CloseRing> ring_;
  unsigned queued_ = 0;
  std::array<int, kEntries> results_{};
};

} // namespace weir
