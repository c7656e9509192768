#include "child/session/tracking/saved_settings.h"

#include <fmt/format.h>

#include <algorithm>

#include "child/session/tracking/mentioned_settings.h"
#include "common/base/sqlstate.h"
#include "parser/settings/setting_names.h"

namespace weir::child {
namespace {

Error lost_setting_error(std::string_view parameter) {
  return make_error(
      sqlstate::kObjectNotInPrerequisiteState,
      fmt::format("the session may have lost the value of {}", parameter),
      "It ran code that can set any parameter, such as dynamic SQL. Its server connection then "
      "went to another client, and pgweir saved only the parameters whose names it knew.",
      "Set the parameter again, or run RESET ALL. If the code sets no parameter, list its "
      "function in session_safe_function_list.");
}

parser::SettingBits settings_read_by(const Resolution& text) {
  parser::SettingBits read = text.effects.code.custom().read;
  for (const parser::Statement& statement : text.facts->facts.statements) {
    if (statement.kind == parser::StatementKind::Show)
      read |= parser::setting_bit(statement.identifier);
  }
  return read;
}

} // namespace

void SavedSettings::keep_only(std::span<const SessionState::Found> found) {
  std::vector<std::string> names;
  for (const SessionState::Found& one : found) {
    const bool was_known = has_all() || std::ranges::count(*names_, one.parameter) > 0;
    if (was_known && parser::setting_bit(one.parameter) != 0) names.push_back(one.parameter);
  }
  names_ = std::move(names);
}

void SavedSettings::on_completed(const parser::Statement& statement) {
  if (has_all()) return;
  const bool discards_all = statement.kind == parser::StatementKind::Discard && statement.all;
  if (discards_all || std::ranges::count(statement.sets, parser::SetAction::ResetAll,
                                         &parser::SetChange::action) > 0)
    names_.reset();
}

std::optional<Error> SavedSettings::check(const Batch& batch, const RoutePlan& plan,
                                          parser::SettingBits own, bool has_local) const {
  parser::SettingBits read = 0;
  for (const RoutePlan::Entry& entry : plan.entries) {
    read |= settings_read_by(*entry.text);
    if (entry.executed != nullptr) read |= settings_read_by(*entry.executed);
  }
  if (has_local && read == parser::kAllSettings) return std::nullopt;
  read &= ~own;
  if (read == 0) return std::nullopt;
  // Names in the text are compared exactly. Of those in code, only the bits are known.
  for (const BatchItem& item : batch.items) {
    for (const std::string& name : parser::named_settings(text_to_run(batch, item))) {
      if ((read & parser::setting_bit(name)) != 0 && std::ranges::count(*names_, name) == 0)
        return lost_setting_error(fmt::format("parameter \"{}\"", name));
    }
  }
  for (const std::string& name : *names_) read &= ~parser::setting_bit(name);
  const bool runs = batch.any_executed([](const parser::Statement&) { return true; });
  if (read == 0 || !runs) return std::nullopt;
  return lost_setting_error("a custom parameter that the statement reads");
}

void SavedSettings::save(SessionSnapshot& snapshot) const {
  snapshot.may_lack_settings = !has_all();
  if (names_) snapshot.saved_settings = *names_;
}

void SavedSettings::restore(const SessionSnapshot& snapshot) {
  if (snapshot.may_lack_settings) names_ = snapshot.saved_settings;
}

} // namespace weir::child
