#include "parser/settings/bound_set_cache.h"

#include <fmt/format.h>

#include <iterator>

namespace weir::parser {
namespace {

void describe_changes(const Statement& statement, std::string& key) {
  key += statement.mentions_temp ? 't' : 'f';
  for (const SetChange& change : statement.sets) {
    const std::string_view value = change.is_custom() ? std::string_view() : change.literal;
    fmt::format_to(std::back_inserter(key), "{} {} {:d}{:d} {}:{}{}:{}",
                   static_cast<int>(change.scope), static_cast<int>(change.action),
                   change.has_literal, change.to_default, change.parameter.size(), change.parameter,
                   value.size(), value);
  }
}

std::shared_ptr<const Entry> without_custom_values(const Entry& entry) {
  auto pattern = std::make_shared<Entry>(entry);
  for (SetChange& change : pattern->facts.statements.front().sets) {
    if (change.is_custom()) change.literal = change.replay = {};
  }
  return pattern;
}

} // namespace

std::shared_ptr<const Entry> BoundSetCache::get(const std::shared_ptr<const Entry>& select,
                                                std::span<const BoundValue> values) {
  constexpr std::size_t kMaxPatterns = 1000;
  constexpr std::size_t kMaxKey = 1024;
  auto statement = bind_set_config(select->facts.statements.front(), values);
  if (!statement) return nullptr;
  key_.clear();
  fmt::format_to(std::back_inserter(key_), "{} ", fmt::ptr(select.get()));
  describe_changes(*statement, key_);
  auto entry = std::make_shared<Entry>();
  entry->facts.hint = select->facts.hint;
  entry->facts.statements.push_back(std::move(*statement));
  if (key_.size() > kMaxKey) return entry;
  if (patterns_.size() >= kMaxPatterns) patterns_.clear();
  Pattern& pattern = patterns_[key_];
  if (pattern.entry == nullptr) pattern = {select, without_custom_values(*entry)};
  entry->pattern = pattern.entry;
  return entry;
}

} // namespace weir::parser
