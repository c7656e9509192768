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
  for (std::size_t i = items_.size() > 1 && ring_.is_open() ? send_together() : 0;
       i < items_.size(); ++i)
    items_[i].stream->send(bytes_of(items_[i]));
  items_.clear();
  bytes_.clear();
}

// Returns how many of the first items were dealt with.
std::size_t Outbox::send_together() {
  for (const Item& item : items_) ring_.queue_send(item.stream->fd(), bytes_of(item));
  const std::span<const int> results = ring_.run();
  for (std::size_t i = 0; i < results.size(); ++i)
    items_[i].stream->sent(bytes_of(items_[i]), results[i]);
  return results.size();
}

} // namespace weir
