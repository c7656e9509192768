// A map for one pass over a batch. The usual batch has few keys and needs no allocation; a large
// one must not take quadratic time.
#pragma once

#include <algorithm>
#include <boost/container/static_vector.hpp>
#include <boost/unordered/unordered_flat_map.hpp>
#include <utility>

namespace weir::child {

template <typename Key, typename Value> class SmallMap {
public:
  // A new key gets Value{}. The reference is valid until the next call.
  Value& operator[](Key key) {
    for (auto& entry : first_) {
      if (entry.first == key) return entry.second;
    }
    return first_.size() < first_.capacity() ? first_.emplace_back(key, Value{}).second
                                             : rest_[key];
  }
  bool contains(Key key) const {
    return std::ranges::any_of(first_, [&](auto& entry) { return entry.first == key; }) ||
           (!rest_.empty() && rest_.contains(key));
  }

private:
  boost::container::static_vector<std::pair<Key, Value>, 32> first_;
  boost::unordered_flat_map<Key, Value, std::hash<Key>> rest_;
};

} // namespace weir::child
