// What streams want written by the end of this turn of the loop (Stream::write_soon), so that all
// of it takes one system call (io_uring(7)). A write wakes its reader, who may take the processor
// and leave the caches cold for the next: that costs more than the calls themselves.
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <vector>

#include "common/base/bytes.h"
#include "common/base/result.h"

struct io_uring;

namespace weir {

class Stream;

class Outbox {
public:
  // Until this has succeeded it takes nothing, and streams write at once. Fails before Linux 5.12,
  // and where io_uring is forbidden, as in most containers. Not for a process that will fork.
  Status open();
  bool takes(Bytes bytes) const { return ring_ != nullptr && bytes.size() <= kLongest; }
  // STREAM must have nothing here yet, and must not go before send().
  void add(Stream& stream, Bytes bytes);
  // Does not wait, and calls no handler: what a socket does not take is its stream's again.
  void send();

private:
  static constexpr std::size_t kLongest = 4096; // more is not worth the copy
  static constexpr unsigned kMost = 32;         // a server could be at work on the first meanwhile

  struct Item {
    Stream* stream;
    std::size_t offset;
    std::size_t size;
  };
  struct CloseRing {
    void operator()(io_uring* ring) const;
  };

  Bytes bytes_of(const Item& item) const {
    return as_bytes(bytes_).subspan(item.offset, item.size);
  }
  std::size_t send_together();

  std::unique_ptr<io_uring, CloseRing> ring_;
  std::vector<Item> items_;
  std::string bytes_;
};

} // namespace weir
