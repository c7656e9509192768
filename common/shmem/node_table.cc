#include "common/shmem/node_table.h"

#include <algorithm>
#include <cstring>
#include <new>
#include <vector>

namespace weir::shmem {
namespace {

constexpr int kTries = 100;

static_assert(offsetof(NodeView, nodes) + sizeof(NodeView::nodes) == sizeof(NodeView) &&
              alignof(Node) == 8);

} // namespace

void NodeTable::publish(NodeView& view, const std::function<void()>& midway) {
  const std::uint64_t next = epoch_.load(std::memory_order_relaxed) + 1;
  view.epoch = next;
  const std::size_t used = (offsetof(NodeView, nodes) + view.size() * sizeof(Node)) / 8;
  Copy& copy = copies_[next & 1U];
  writing_.store(next, std::memory_order_relaxed);
  std::atomic_thread_fence(std::memory_order_release);
  copy.used.store(used, std::memory_order_relaxed);
  for (std::size_t w = 0; w < used; ++w) {
    std::uint64_t word = 0;
    std::memcpy(&word, reinterpret_cast<const char*>(&view) + w * 8, 8);
    copy.words[w].store(word, std::memory_order_relaxed);
    if (w == used / 2 && midway) midway();
  }
  epoch_.store(next, std::memory_order_release);
}

bool NodeTable::read(NodeView& view, const std::function<void()>& midway) const {
  std::vector<std::uint64_t> words;
  for (int i = 0; i < kTries; ++i) {
    const std::uint64_t epoch = epoch_.load(std::memory_order_acquire);
    const Copy& copy = copies_[epoch & 1U];
    words.resize(std::min(copy.used.load(std::memory_order_relaxed), copy.words.size()));
    for (std::size_t w = 0; w < words.size(); ++w) {
      words[w] = copy.words[w].load(std::memory_order_relaxed);
      if (w == words.size() / 2 && midway) midway();
    }
    std::atomic_thread_fence(std::memory_order_acquire);
    // This copy is written again two steps on, not one.
    if (writing_.load(std::memory_order_relaxed) > epoch + 1) continue;
    std::fill_n(view.nodes.begin(), view.size(), Node{});
    if (epoch == 0) {
      new (&view) NodeView();
    } else {
      std::memcpy(static_cast<void*>(&view), words.data(), words.size() * 8);
      view.count = static_cast<std::int32_t>(view.size());
    }
    return true;
  }
  return false;
}

} // namespace weir::shmem
