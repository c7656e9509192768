// The number of a backend node, or none. Shared memory and the configuration use an int with -1.
#pragma once

#include <fmt/format.h>

#include <cstddef>

namespace weir::cluster {

class NodeId {
public:
  constexpr NodeId() = default;
  constexpr explicit NodeId(int number) : number_(number) {}

  constexpr bool known() const { return number_ >= 0; }
  constexpr int number() const { return number_; }
  // Requires known().
  constexpr std::size_t index() const { return static_cast<std::size_t>(number_); }
  bool operator==(const NodeId&) const = default;

private:
  int number_ = -1;
};

} // namespace weir::cluster

template <> struct fmt::formatter<weir::cluster::NodeId> : fmt::formatter<int> {
  auto format(weir::cluster::NodeId node, format_context& context) const {
    return fmt::formatter<int>::format(node.number(), context);
  }
};
