#include "child/session/tracking/unknown_settings.h"

namespace weir::child {

bool UnknownSettings::add(const Batch& batch, const RoutePlan& plan) {
  if (mentioned_ == nullptr) mentioned_ = std::make_unique<MentionedSettings>();
  const bool runs_code = mentioned_->add(batch, plan);
  drop_harmless_calls();
  return runs_code;
}

void UnknownSettings::drop_harmless_calls() {
  if (mentioned_ == nullptr) return;
  mentioned_->remove_calls_if(
      [this](const parser::Name& function) { return sets_its_argument(function) == false; });
}

void UnknownSettings::append_known(std::vector<std::string>& names) const {
  if (mentioned_ != nullptr) mentioned_->append_to(names);
}

bool UnknownSettings::may_exist(const parser::CodeEffects& code, bool must_decide) const {
  if (code.has(parser::Effect::SetsUnknownName)) return true;
  if (mentioned_ == nullptr) return false;
  const bool has_passed = code.has(parser::Effect::SetsPassedName);
  const auto counts = [&](const parser::Name& function) {
    return sets_its_argument(function).value_or(must_decide);
  };
  return !mentioned_->is_complete(has_passed) ||
         (has_passed && std::ranges::any_of(mentioned_->computed_calls(), counts));
}

std::optional<bool> UnknownSettings::sets_its_argument(const parser::Name& function) const {
  const lb::Verified verdict =
      client_.services.resolver.verify({lb::NameUse::Function, function, true}, parsing_.id());
  if (verdict.effect == lb::Verification::Unknown) return std::nullopt;
  return verdict.code.has(parser::Effect::SetsPassedName);
}

} // namespace weir::child
