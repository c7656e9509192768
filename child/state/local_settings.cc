#include "child/state/local_settings.h"

#include <algorithm>

#include "child/state/session_state.h"

namespace weir::child {
namespace {

std::size_t hash_of_parameter(std::string_view name) {
  return std::hash<std::string_view>()(name);
}

std::uint64_t length_bit(std::string_view name) {
  return std::uint64_t{1} << (name.size() % 64);
}

} // namespace

void LocalSettings::add(Change change) {
  const bool changes_names = change.what != What::OfSession &&
                             (change.parameter == "search_path" || is_identity(change.parameter));
  const std::size_t bytes = sizeof(Entry) + change.parameter.size() + change.value.size();
  const std::size_t previous =
      std::exchange(positions_[hash_of_parameter(change.parameter)], entries_.size() + 1);
  const std::uint64_t lengths = name_lengths() | length_bit(change.parameter);
  entries_.push_back(
      {std::move(change), previous, memory() + bytes, lengths, affects_names() || changes_names});
}

void LocalSettings::truncate(std::size_t size) {
  for (; entries_.size() > size; entries_.pop_back()) {
    const Entry& last = entries_.back();
    const std::size_t hash = hash_of_parameter(last.change.parameter);
    if (last.previous != 0) {
      positions_[hash] = last.previous;
    } else {
      positions_.erase(hash);
    }
  }
}

std::size_t LocalSettings::position_of(std::string_view parameter) const {
  const auto found = positions_.find(hash_of_parameter(parameter));
  std::size_t position = found != positions_.end() ? found->second : 0;
  while (position != 0 && entries_[position - 1].change.parameter != parameter)
    position = entries_[position - 1].previous;
  return position;
}

const LocalSettings::Change* LocalSettings::latest(std::string_view parameter) const {
  if ((name_lengths() & (length_bit(parameter) | length_bit({}))) == 0) return nullptr;
  const std::size_t position =
      std::max(position_of(parameter), is_identity(parameter) ? 0 : position_of({}));
  return position != 0 ? &entries_[position - 1].change : nullptr;
}

} // namespace weir::child
