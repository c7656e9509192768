// What streams want written by the end of this turn of the loop (Stream::write_soon), so that all
// of it takes one system call (io_uring(7)). A write wakes its reader, who may take the processor
// and leave the caches cold for the next: that costs more than the calls themselves.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "common/base/bytes.h"
#include "common/base/io/io_ring.h"

namespace weir {

class Stream;

class Outbox {
public:
  explicit Outbox(IoRing& ring) : ring_(ring) {}

  // False while the ring is closed: streams then write at once.
  bool takes(Bytes bytes) const { return ring_.is_open() && bytes.size() <= kLongest; }
  // STREAM must have nothing here yet, and must not go before send().
  void add(Stream& stream, Bytes bytes);
  // Adds to what the stream has here. False unless that was added last and stays small.
  bool extend(const Stream& stream, Bytes bytes);
  // Does not wait, and calls no handler: what a socket does not take is its stream's again.
  void send();

private:
  static constexpr std::size_t kLongest = 4096; // more is not worth the copy

  struct Item {
    Stream* stream;
    std::size_t offset;
    std::size_t size;
  };

  Bytes bytes_of(const Item& item) const {
    return as_bytes(bytes_).subspan(item.offset, item.size);
  }

  IoRing& ring_;
  std::vector<Item> items_;
  std::string bytes_;
};

} // namespace weir
