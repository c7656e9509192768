// What SET LOCAL has changed in the open transaction, and what has set those parameters for the
// session since. Each operation takes constant time for each entry that it adds or removes. Pure.
#pragma once

#include <boost/unordered/unordered_flat_map.hpp>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace weir::child {

class LocalSettings {
public:
  enum class What : std::uint8_t { Value, Unclear, Default, OfSession };
  struct Change {
    What what = What::OfSession;
    std::string parameter; // empty: all but the role and the session authorization
    std::string value;
  };

  bool empty() const { return entries_.empty(); }
  std::size_t size() const { return entries_.size(); }
  void add(Change change);
  // Undoes all but the first `size` changes.
  void truncate(std::size_t size);

  // Null if the transaction has not changed the parameter.
  const Change* latest(std::string_view parameter) const;
  // A change may have affected what names mean.
  bool affects_names() const { return !empty() && entries_.back().affects_names; }
  std::size_t memory() const { return empty() ? 0 : entries_.back().memory; }

private:
  struct Entry {
    Change change;
    std::size_t previous = 0; // the position of the parameter's change before this one
    // These three include all earlier entries.
    std::size_t memory = 0;
    std::uint64_t name_lengths = 0; // a bit for each, so that most lookups need no hash
    bool affects_names = false;
  };
  std::uint64_t name_lengths() const { return empty() ? 0 : entries_.back().name_lengths; }
  // Counted from 1; 0 if there is none.
  std::size_t position_of(std::string_view parameter) const;

  std::vector<Entry> entries_;
  // By the hash of a name, so that a lookup needs no copy of it. A collision only lengthens a
  // chain.
  boost::unordered_flat_map<std::size_t, std::size_t> positions_;
};

} // namespace weir::child
