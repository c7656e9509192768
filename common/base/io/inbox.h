// Collects the streams that are readable in one turn of the loop, reads them all with one system
// call, and then calls their handlers. Stream::read() returns the buffered bytes first.
#pragma once

#include <sys/types.h>

#include <array>
#include <cstddef>
#include <memory>
#include <span>
#include <vector>

#include "common/base/io/io_ring.h"

namespace weir {

class Stream;

class Inbox {
public:
  // The most that is read ahead for one stream.
  static constexpr std::size_t kSlotSize = std::size_t{16} << 10U;

  // A stream keeps its slot until it has read all of it, or closes.
  struct Slot {
    Stream* stream = nullptr;
    std::byte* buffer = nullptr;
    int result = 0; // of the receive: a byte count or a negative errno
    int taken = 0;
    bool filled = false;
  };

  explicit Inbox(IoRing& ring) : ring_(ring) {}

  // False if the caller must call the handler itself. A full batch is delivered at once.
  bool add(Stream& stream);
  bool has_waiting() const { return !waiting_.empty(); }
  // Calls the handlers of the added streams that are still reading. Not for use inside a handler.
  void deliver();
  // The stream's slot must be filled. Returns and sets errno like recv().
  ssize_t take(Stream& stream, std::span<std::byte> into);
  // Frees the stream's slot and drops its unread bytes.
  void remove(Stream& stream);
  // Schedules the handlers that have left bytes unread, as epoll would do for bytes in a socket.
  void signal_unread() {
    if (storage_ != nullptr && free_.size() < kSlots) signal_filled();
  }

private:
  // More than one batch, because some handlers read only at the end of the turn.
  static constexpr std::size_t kSlots = std::size_t{2} * IoRing::kEntries;

  struct Storage {
    std::array<Slot, kSlots> slots;
    std::array<std::byte, kSlots * kSlotSize> bytes; // uninitialized: unused pages cost no memory
  };

  void allocate();
  void fill(std::span<Slot* const> slots);
  void signal_filled();

  IoRing& ring_;
  std::unique_ptr<Storage> storage_;
  std::vector<Slot*> free_;
  std::vector<Slot*> waiting_;
  std::vector<Slot*> delivering_;
};

} // namespace weir
