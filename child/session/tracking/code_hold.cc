#include "child/session/tracking/code_hold.h"

#include "common/shmem/mapping.h"

namespace weir::child {

using parser::Effect;

void CodeHold::note_cause(const lb::Unverified& use, const parser::CodeEffects& code) {
  if (!cause_.empty() || !is_uncertain(code)) return;
  const std::string_view kind = use.use == lb::NameUse::Function ? "function" : "code attached to";
  cause_ = fmt::format("{} \"{}{}{}\"", kind, use.name.schema, use.name.schema.empty() ? "" : ".",
                       use.name.name);
}

void CodeHold::note_cause(const Resolution& text) {
  if (!cause_.empty() || !is_uncertain(text.effects.code)) return;
  for (const parser::Statement& statement : text.facts->facts.statements) {
    for (const auto& [use, names] : {std::pair(lb::NameUse::Function, &statement.functions),
                                     {lb::NameUse::Written, &statement.written_relations},
                                     {lb::NameUse::Read, &statement.relations}}) {
      for (const parser::Name& name : *names) {
        note_cause({use, name}, client_.services.resolver.verify({use, name}, parsing_.id()).code);
        if (!cause_.empty()) return;
      }
    }
  }
}

void CodeHold::on_batch(const Batch& batch, const RoutePlan& plan) {
  if (!client_.shares_connections()) return;
  if (mentioned_ == nullptr) mentioned_ = std::make_unique<MentionedSettings>();
  const bool runs_code = mentioned_->add(batch, plan);
  drop_harmless_calls();
  const bool suits_standby = plan.any(
      [](auto& one) { return one.text->plain && one.text->plain->scope != lb::Scope::Primary; });
  if (suits_standby && diverted_reads_ < read_patience_) ++diverted_reads_;
  if (runs_code) diverted_reads_ = 0;
}

void CodeHold::drop_harmless_calls() {
  if (mentioned_ == nullptr) return;
  mentioned_->remove_calls_if(
      [this](const parser::Name& function) { return sets_its_argument(function) == false; });
}

std::optional<bool> CodeHold::sets_its_argument(const parser::Name& function) const {
  const lb::Verified verdict =
      client_.services.resolver.verify({lb::NameUse::Function, function, true}, parsing_.id());
  if (verdict.effect == lb::Verification::Unknown) return std::nullopt;
  return verdict.code.has(Effect::SetsPassedName);
}

bool CodeHold::update(bool needs_probe) {
  if (code_.has(Effect::SetsHiddenState)) state_ = State::Hidden;
  if (state_ != State::Hidden && has_unknown_setting())
    stay_pinned("sets a parameter whose name pgweir cannot determine");
  // Unknown code in a transaction that changes the schema generates DDL, not session state. The
  // connection is tainted, so nothing can leak.
  if (std::exchange(migrates_, false) && state_ == State::None && code_.has(Effect::OutlivesReset))
    return false;
  if (state_ == State::Justified && needs_probe) state_ = State::None;
  if (state_ == State::None && is_uncertain(code_)) {
    state_ = State::Uncertain;
    log_lost_split();
  }
  return true;
}

// With transaction pooling the pin gives way, and log_giving_way() names the cause.
void CodeHold::log_lost_split() const {
  const bool balances = client_.has_other_nodes() && client_.policy().load_balance();
  if (client_.shares_connections() || !balances || cause_.empty()) return;
  const std::string subject = client_.catalog() + '\n' + cause_;
  const std::uint64_t hash = std::hash<std::string>()(subject);
  auto& logged = client_.services.runtime.context().mapping->status().logged_pin_causes;
  // Two causes that share a slot are logged at most once by each child.
  if (logged.at(hash % logged.size()).exchange(hash) == hash) return;
  client_.warn_once(
      subject,
      "cannot determine how {} changes session state, so sessions that run it read only on the primary; if it leaves no state, list the function in session_safe_function_list",
      cause_);
}

// Unexamined code may have set a parameter whose name pgweir does not know. A probe cannot read
// such a parameter, so the session must keep its connection (rule 45).
bool CodeHold::has_unknown_setting() const {
  if (!client_.shares_connections() || !is_uncertain(code_)) return false;
  if (!client_.config().pin_computed_settings) return false;
  if (code_.has(Effect::SetsUnknownName)) return true;
  if (mentioned_ == nullptr) return false;
  // A lookup that is under way has time until the session gives up its connection.
  const bool must_decide = state_ == State::GivingWay || migrates_;
  const auto counts = [&](const parser::Name& function) {
    return sets_its_argument(function).value_or(must_decide);
  };
  const bool has_passed = code_.has(Effect::SetsPassedName);
  return !mentioned_->is_complete(has_passed) ||
         (has_passed && std::ranges::any_of(mentioned_->computed_calls(), counts));
}

void CodeHold::stay_pinned(std::string_view why) {
  state_ = State::Hidden;
  const std::string cause = fmt::format("{} {}", cause_.empty() ? "a statement" : cause_, why);
  client_.warn_once(
      client_.catalog() + '\n' + cause,
      "{}, so the session stays pinned until DISCARD ALL; use SET LOCAL, or see pin_computed_settings",
      cause);
}

bool CodeHold::should_return_to_standbys() const {
  if (state_ != State::Uncertain || diverted_reads_ < read_patience_) return false;
  return !code_.has(Effect::OtherLanguage) && client_.has_other_nodes() &&
         client_.config().uncertain_pin_timeout != 0;
}

void CodeHold::give_way() {
  constexpr std::uint16_t kMaxPatience = 1024;
  if (should_return_to_standbys() && read_patience_ < kMaxPatience) read_patience_ *= 2;
  if (state_ == State::Uncertain) state_ = State::GivingWay;
}

void CodeHold::log_giving_way() const {
  const std::string cause = cause_.empty() ? "a statement or DO block" : cause_;
  client_.warn_once(
      client_.catalog() + '\n' + cause,
      "cannot determine how {} changes session state; the session keeps the parameters that its statements or the database name, and its connection is reset (see session_safe_function_list and uncertain_pin_timeout)",
      cause);
}

bool CodeHold::ends_with_findings(bool has_other_pins) {
  if (state_ != State::GivingWay) return true;
  // With another pin the connection stays in any case, and so does its hidden state.
  has_other_pins ? justify() : log_giving_way();
  return state_ == State::GivingWay;
}

bool CodeHold::ends_without_findings() {
  if (state_ != State::GivingWay) {
    state_ = State::Uncertain;
  } else if (code_.has(Effect::SetsParameter) && client_.config().pin_computed_settings) {
    stay_pinned("sets a parameter whose value pgweir cannot read");
  } else {
    log_giving_way();
  }
  return state_ == State::GivingWay;
}

void CodeHold::clear() {
  state_ = State::None;
  migrates_ = false;
  diverted_reads_ = 0;
  cause_.clear();
  mentioned_.reset();
}

void CodeHold::save(CarriedEffects& carried) const {
  carried.hold = std::to_underlying(state_);
  carried.hold_cause = cause_;
  carried.migrates = migrates_;
  if (mentioned_ != nullptr) carried.mentioned = mentioned_->saved();
}

void CodeHold::restore(CarriedEffects& carried) {
  state_ = std::min(static_cast<State>(carried.hold), State::Hidden);
  cause_ = std::move(carried.hold_cause);
  migrates_ = carried.migrates;
  if (carried.mentioned)
    mentioned_ = std::make_unique<MentionedSettings>(*std::move(carried.mentioned));
}

} // namespace weir::child
