#include "monitor/database_labels.h"

#include "common/base/utf8.h"

namespace weir::monitor {

void DatabaseLabels::update(const Uses& uses) {
  ++updates_;
  for (const auto& [name, use] : uses) {
    const auto [entry, is_new] = databases_.try_emplace(name);
    Database& database = entry->second;
    if (is_new || use.connected || use.logins != database.logins) database.used_in = updates_;
    database.logins = use.logins;
  }
  for (auto& [name, database] : databases_) {
    if (database.label == Label::None && database.used_in == updates_)
      database.label = name == kOther ? Label::Other : take_label();
  }
}

DatabaseLabels::Label DatabaseLabels::take_label() {
  if (own_labels_ < kMaxLabels) {
    ++own_labels_;
    return Label::Own;
  }
  Database* oldest = nullptr;
  for (auto& [name, database] : databases_) {
    const std::uint64_t limit = oldest != nullptr ? oldest->used_in : updates_;
    if (database.label == Label::Own && database.used_in < limit) oldest = &database;
  }
  if (oldest == nullptr) return Label::Other;
  oldest->label = Label::None;
  return Label::Own;
}

std::optional<std::string> DatabaseLabels::label_of(std::string_view database) const {
  const auto entry = databases_.find(database);
  if (entry == databases_.end() || entry->second.label == Label::None) return std::nullopt;
  return entry->second.label == Label::Own ? valid_utf8(database) : std::string(kOther);
}

} // namespace weir::monitor
