// The tables that a statement may read or write, by name without the schema.
#pragma once

#include <algorithm>
#include <string>
#include <string_view>
#include <vector>

namespace weir::lb {

class TableSet {
public:
  static constexpr std::size_t kMaxNames = 64; // more count as all tables

  void add(std::string_view name) {
    if (has(name)) return;
    names_.size() < kMaxNames ? void(names_.emplace_back(name)) : add_all();
  }
  void add(const TableSet& other) {
    if (other.all_) add_all();
    for (const std::string& name : other.names_) add(name);
  }
  // The tables are unknown.
  void add_all() {
    all_ = true;
    names_.clear();
  }

  bool has(std::string_view name) const {
    return all_ || std::ranges::find(names_, name) != names_.end();
  }
  bool all() const { return all_; }
  bool empty() const { return !all_ && names_.empty(); }
  const std::vector<std::string>& names() const { return names_; }
  bool operator==(const TableSet&) const = default;

private:
  std::vector<std::string> names_;
  bool all_ = false;
};

} // namespace weir::lb
