// A map by name whose copies share their entries until one of them is changed. A Config is copied
// for each reload and each PGPOOL SET, and its sections can have tens of thousands of lines.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

namespace weir::config {

// NOLINTNEXTLINE(cppcoreguidelines-special-member-functions): a move would leave it without a map.
template <typename Value> class SharedMap {
public:
  using Map = std::map<std::string, Value, std::less<>>;

  SharedMap() = default;
  SharedMap(const SharedMap&) = default;
  SharedMap& operator=(const SharedMap&) = default;

  auto begin() const { return map_->cbegin(); }
  auto end() const { return map_->cend(); }
  auto find(std::string_view name) const { return std::as_const(*map_).find(name); }
  bool contains(std::string_view name) const { return map_->contains(name); }
  const Value& at(const std::string& name) const { return map_->at(name); }
  std::size_t size() const { return map_->size(); }
  bool empty() const { return map_->empty(); }

  // What these return must not be used after this object has been copied.
  Map& edit() {
    if (map_.use_count() > 1) map_ = std::make_shared<Map>(*map_);
    return *map_;
  }
  Value& operator[](const std::string& name) { return edit()[name]; }
  auto emplace(std::string name, Value value) {
    return edit().emplace(std::move(name), std::move(value));
  }
  void insert_or_assign(std::string name, Value value) {
    edit().insert_or_assign(std::move(name), std::move(value));
  }

private:
  std::shared_ptr<Map> map_ = std::make_shared<Map>();
};

} // namespace weir::config
