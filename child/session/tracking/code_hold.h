// Why Pin::Code outlasts its transaction, and when it ends (rule 36).
#pragma once

#include <memory>
#include <optional>

#include "child/session/core/parse_context.h"
#include "child/session/tracking/mentioned_settings.h"

namespace weir::child {

// The code may leave state that no probe shows.
inline bool is_uncertain(const parser::CodeEffects& code) {
  return code.has(parser::Effect::UnknownParameters, parser::Effect::OutlivesReset);
}

class CodeHold {
public:
  enum class State : std::uint8_t {
    None,      // it does not; the next probe ends it
    Uncertain, // there may be state that no probe shows
    GivingWay, // the same, but the connection is wanted; the next probe ends it
    Justified, // a probe found state that pins; the next change of the session is probed again
    Hidden,    // there is state that no probe shows; only DISCARD ALL ends it
  };

  CodeHold(const ClientContext& client, ParseContext& parsing, const parser::CodeEffects& code)
      : client_(client), parsing_(parsing), code_(code) {}

  State state() const { return state_; }
  void append_mentioned_settings(std::vector<std::string>& names) const {
    if (mentioned_ != nullptr) mentioned_->append_to(names);
  }
  // The pin only keeps reads off the standbys, and the probe can show that it is needless.
  bool should_return_to_standbys() const;

  // The log names the first uncertain code.
  void note_cause(const Resolution& text);
  void note_cause(const lb::Unverified& use, const parser::CodeEffects& code);
  // Call as soon as catalog facts arrive, because any DDL may discard them again.
  void drop_harmless_calls();
  void on_ddl() { migrates_ = true; }
  // For each batch while there is uncertain or unverified code.
  void on_batch(const Batch& batch, const RoutePlan& plan);

  // The changes of state, all between transactions.
  // False if the uncertain effects do not count.
  bool update(bool needs_probe);
  void give_way();
  void justify() { state_ = State::Justified; }
  // After a probe, and after one that has failed. If true, remove the pin and call clear().
  bool ends_with_findings(bool has_other_pins);
  bool ends_without_findings();
  void clear();

  void save(CarriedEffects& carried) const;
  void restore(CarriedEffects& carried);

private:
  bool has_unknown_setting() const;
  std::optional<bool> sets_its_argument(const parser::Name& function) const; // empty: not known
  void stay_pinned(std::string_view why);
  void log_giving_way() const;
  void log_lost_split() const;

  const ClientContext& client_;
  ParseContext& parsing_;
  const parser::CodeEffects& code_;
  std::unique_ptr<MentionedSettings> mentioned_; // while there is uncertain or unverified code
  std::string cause_;
  State state_ = State::None;
  bool migrates_ = false;            // the client has sent DDL since its pins were last examined
  std::uint16_t diverted_reads_ = 0; // since the last uncertain code
  std::uint16_t read_patience_ = 2;  // doubles with each return, because that costs the connection
};

} // namespace weir::child
