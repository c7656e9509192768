#include "common/base/io/outbox.h"

#include "common/base/io/stream.h"

namespace weir {

void Outbox::add(Stream& stream, Bytes bytes) {
  items_.push_back({&stream, bytes_.size(), bytes.size()});
  bytes_.append(as_text(bytes));
  if (items_.size() == IoRing::kEntries) send();
}

bool Outbox::extend(const Stream& stream, Bytes bytes) {
  if (items_.empty() || items_.back().stream != &stream ||
      items_.back().size + bytes.size() > kLongest)
    return false;
  items_.back().size += bytes.size();
  bytes_.append(as_text(bytes));
  return true;
}

void Outbox::send() {
  if (items_.empty()) return;
  std::span<const int> results; // of the first items; the others take a system call each
  if (items_.size() > 1 && ring_.is_open()) {
    for (const Item& item : items_) ring_.queue_send(item.stream->fd(), bytes_of(item));
    results = ring_.run();
  }
  for (std::size_t i = 0; i < items_.size(); ++i) {
    const Bytes bytes = bytes_of(items_[i]);
    i < results.size() ? items_[i].stream->sent(bytes, results[i]) : items_[i].stream->send(bytes);
  }
  items_.clear();
  bytes_.clear();
}

} // namespace weir
