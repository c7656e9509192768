#include "common/base/io/inbox.h"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>

#include "common/base/io/stream.h"

namespace weir {

void Inbox::allocate() {
  storage_ = std::make_unique_for_overwrite<Storage>();
  for (std::size_t i = 0; i < kSlots; ++i) {
    storage_->slots[i].buffer = &storage_->bytes[i * kSlotSize];
    free_.push_back(&storage_->slots[i]);
  }
  waiting_.reserve(IoRing::kEntries);
  delivering_.reserve(IoRing::kEntries);
}

bool Inbox::add(Stream& stream) {
  if (!ring_.is_open() || stream.slot_ != nullptr) return false;
  if (storage_ == nullptr) allocate();
  if (free_.empty()) return false;
  stream.slot_ = free_.back();
  free_.pop_back();
  stream.slot_->stream = &stream;
  waiting_.push_back(stream.slot_);
  if (waiting_.size() == IoRing::kEntries) deliver();
  return true;
}

void Inbox::deliver() {
  delivering_.swap(waiting_);
  // A paused stream's socket may already belong to another process.
  std::erase_if(delivering_, [this](Slot* slot) {
    if (slot->stream->reading()) return false;
    remove(*slot->stream);
    return true;
  });
  if (delivering_.size() > 1 && ring_.is_open()) fill(delivering_);
  for (const Slot* slot : delivering_) {
    Stream* stream = slot->stream; // null if an earlier handler has closed or read it
    if (stream == nullptr) continue;
    if (!slot->filled) remove(*stream);
    if (stream->reading()) stream->handler_->on_readable();
  }
  delivering_.clear();
}

void Inbox::fill(std::span<Slot* const> slots) {
  for (const Slot* slot : slots) ring_.queue_receive(slot->stream->fd(), {slot->buffer, kSlotSize});
  const std::span<const int> results = ring_.run();
  for (std::size_t i = 0; i < results.size(); ++i) {
    slots[i]->filled = results[i] != -EAGAIN && results[i] != -EINTR;
    slots[i]->result = results[i];
    slots[i]->taken = 0;
  }
}

ssize_t Inbox::take(Stream& stream, std::span<std::byte> into) {
  Slot& slot = *stream.slot_;
  if (slot.result < 0) {
    remove(stream);
    errno = -slot.result;
    return -1;
  }
  const std::size_t count =
      std::min(into.size(), static_cast<std::size_t>(slot.result - slot.taken));
  std::memcpy(into.data(), slot.buffer + slot.taken, count);
  slot.taken += static_cast<int>(count);
  if (slot.taken == slot.result) remove(stream);
  return static_cast<ssize_t>(count);
}

void Inbox::remove(Stream& stream) {
  Slot* slot = std::exchange(stream.slot_, nullptr);
  if (!std::exchange(slot->filled, false)) std::erase(waiting_, slot);
  slot->stream = nullptr;
  free_.push_back(slot);
}

void Inbox::signal_filled() {
  for (const Slot& slot : storage_->slots) {
    if (slot.filled) slot.stream->signal_buffered_input();
  }
}

} // namespace weir
