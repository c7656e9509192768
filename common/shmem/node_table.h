// The node table in shared memory: written by the parent alone, read by everybody. A reader asks
// epoch() (one load) and reads only when that has moved. Two copies of the whole, so that a reader
// sees all nodes as they were at one moment.
#pragma once

#include <algorithm>
#include <new>
#include <vector>

#include "common/shmem/published.h"
#include "common/shmem/views/node_view.h"

namespace weir::shmem {

// Copies only the slots in use, and not through the stack. MIDWAY as in published.h.
class NodeTable : Published<NodeView> {
public:
  // Parent only. VIEW.epoch is set to the new epoch.
  void publish(NodeView& view, auto... midway) {
    view.epoch = epoch() + 1;
    write_copy([&](std::span<Word> copy) {
      store_words(copy.first(words_for(view.count)), &view, midway...);
    });
  }

  std::uint64_t epoch() const { return sequence(); }

  // True: VIEW is the newest. False: the parent was too quick every time; VIEW is untouched, so
  // still the last good one, and its epoch tells that it is old. Allocates, so it is for changes
  // and not for each query.
  bool read(NodeView& view, auto... midway) const {
    std::vector<std::uint64_t> words;
    const auto load = [&](std::span<const Word> copy) {
      std::int32_t count[2]; // and the member that shares its word
      load_words(copy.subspan(offsetof(NodeView, count) / 8, 1), count);
      words.resize(words_for(count[0]));
      load_words(copy.first(words.size()), words.data(), midway...);
    };
    if (!read_copy(load)) return false;
    std::fill_n(view.nodes.begin(), view.size(), Node{});
    std::memcpy(static_cast<void*>(&view), words.data(), words.size() * 8);
    view.count = static_cast<std::int32_t>(view.size());
    if (view.epoch == 0) new (&view) NodeView();
    return true;
  }

private:
  static_assert(offsetof(NodeView, nodes) + sizeof(NodeView::nodes) == sizeof(NodeView) &&
                offsetof(NodeView, count) % 8 == 0 && alignof(Node) == 8);

  static std::size_t words_for(std::int32_t count) {
    const auto slots = static_cast<std::size_t>(std::clamp(count, 0, kMaxNodes));
    return (offsetof(NodeView, nodes) + slots * sizeof(Node)) / 8;
  }
};

} // namespace weir::shmem
