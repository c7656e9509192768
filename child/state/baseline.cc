#include "child/state/baseline.h"

#include <algorithm>

#include "child/state/parse_settings.h"

namespace weir::child {
namespace {

bool is_among(const std::vector<std::string>& names, const std::string& name) {
  return std::ranges::find(names, name) != names.end();
}

bool is_overridden(const SessionState& state, const std::string& name) {
  const SessionState::Current now = state.current(name);
  const bool ends_role = name == "role" && state.has_set("session_authorization");
  return !now.known || now.value || state.has_set(name) || ends_role;
}

} // namespace

Baseline Baseline::of(const Findings& findings, std::span<const std::string> asked,
                      std::string_view encoding) {
  Baseline baseline{.kind = Kind::Recorded,
                    .asked = {asked.begin(), asked.end()},
                    .privileged = findings.privileged};
  SessionState state;
  state.adopt(findings.parameters, encoding);
  for (StateImage::Setting& setting : state.image().settings) {
    baseline.values.emplace_back(setting.parameter, state.literal(setting.parameter).value_or(""));
    baseline.statements.push_back(std::move(setting.replay));
  }
  return baseline;
}

bool Baseline::covers(const std::string& parameter) const {
  if (kind != Kind::Recorded) return kind == Kind::Login;
  const bool is_custom = parameter.find('.') != std::string::npos;
  return !is_among(privileged, parameter) &&
         (!is_custom || is_among(asked, parameter) || SessionState::value_in(values, parameter));
}

bool Baseline::may_have(const std::string& parameter) const {
  const bool ends_role = is_identity(parameter) && SessionState::value_in(values, "role");
  return !covers(parameter) || SessionState::value_in(values, parameter) || ends_role;
}

void Baseline::apply_to(Replay& replay) const {
  for (std::size_t i = 0; i < values.size(); ++i) {
    const std::string& name = values[i].first;
    if (is_among(privileged, name)) continue;
    if (replay.discard_all || (is_identity(name) ? replay.reset_identity : replay.reset_all))
      replay.baseline.push_back(statements[i]);
    std::ranges::replace(replay.statements, reset_text(name), statements[i]);
  }
}

SessionState::Parameters Baseline::in_effect(const SessionState& state) const {
  SessionState::Parameters result = values;
  std::erase_if(result, [&](const auto& one) {
    return is_overridden(state, one.first) || is_among(privileged, one.first);
  });
  return result;
}

bool Baseline::subtract_from(Findings& findings, const SessionState& state) const {
  bool is_intact = kind != Kind::Unknown;
  for (const auto& [name, value] : values) {
    const auto found =
        std::ranges::find(findings.parameters, name, &SessionState::Found::parameter);
    if (found == findings.parameters.end()) continue;
    is_intact &= found->value == value || !found->value.value_or("").empty();
    if (found->value != value || is_overridden(state, name)) continue;
    findings.parameters.erase(found);
    std::erase(findings.privileged, name);
  }
  return is_intact;
}

std::string Baseline::complete(std::string settings) const {
  // The first line of a name counts.
  for (const auto& [name, value] : values) {
    if (is_parse_setting(name)) settings.append(name).append("=").append(value).append("\n");
  }
  return settings;
}

} // namespace weir::child
