#include "parser/settings/bound_set_cache.h"

#include <array>
#include <bit>

#include "parser/names.h"

namespace weir::parser {
namespace {

struct ChangeKey {
  std::uint32_t parameter_size;
  std::uint32_t value_size;
  std::array<std::uint8_t, 4> flags;
};

template <typename T> void append_bytes(std::string& key, const T& value) {
  const auto bytes = std::bit_cast<std::array<char, sizeof(T)>>(value);
  key.append(bytes.data(), bytes.size());
}

void describe_change(const SetChange& change, std::string& key) {
  const std::string_view value = change.is_custom() ? std::string_view() : change.literal;
  append_bytes(key, ChangeKey{static_cast<std::uint32_t>(change.parameter.size()),
                              static_cast<std::uint32_t>(value.size()),
                              {static_cast<std::uint8_t>(change.scope),
                               static_cast<std::uint8_t>(change.action),
                               static_cast<std::uint8_t>(change.has_literal),
                               static_cast<std::uint8_t>(contains_temp(change.literal))}});
  key += change.parameter;
  if (!value.empty()) key += value;
}

std::shared_ptr<Entry> bound_entry(const Entry& select, std::span<const BoundValue> values) {
  auto entry = std::make_shared<Entry>();
  entry->facts.hint = select.facts.hint;
  entry->facts.statements.push_back(
      bind_set_config(select.facts.statements.front(), values).value());
  return entry;
}

std::shared_ptr<const Entry> without_custom_values(std::shared_ptr<Entry> entry) {
  for (SetChange& change : entry->facts.statements.front().sets) {
    if (change.is_custom()) change.literal = change.replay = {};
  }
  return entry;
}

} // namespace

std::shared_ptr<const Entry> BoundSetCache::get(const std::shared_ptr<const Entry>& select,
                                                std::span<const BoundValue> values) {
  constexpr std::size_t kMaxPatterns = 1000;
  constexpr std::size_t kMaxKey = 1536;
  if (!bind_changes(select->facts.statements.front(), values, sets_)) return nullptr;
  key_.clear();
  append_bytes(key_, std::bit_cast<std::uintptr_t>(select.get()));
  for (const SetChange& change : sets_) describe_change(change, key_);
  if (key_.size() > kMaxKey) return bound_entry(*select, values);
  if (patterns_.size() >= kMaxPatterns) patterns_.clear();
  Pattern& pattern = patterns_[key_];
  if (pattern.entry == nullptr)
    pattern = {select, without_custom_values(bound_entry(*select, values))};
  const std::shared_ptr<Entry>& entry = filled_.take(pattern.entry);
  entry->facts.statements.front().sets.swap(sets_);
  return entry;
}

} // namespace weir::parser
