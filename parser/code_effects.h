// What code may do apart from using the objects that it names. Code is a function body, a DO block,
// dynamic SQL, or a statement that the parser rejects.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "parser/settings/custom_settings.h"

namespace weir::parser {

enum class Effect : std::uint8_t {
  NeedsPrimary,       // it writes, locks, or depends on the node
  ChangesTransaction, // SET LOCAL or a cursor: later statements of the transaction may see that
  ChangesSession,     // in a way that a probe of the connection shows
  UnknownParameters,  // it may set custom parameters whose names are unknown; no probe lists them
  OutlivesReset,      // it leaves state that no probe shows and DISCARD ALL does not clear
  MayUnpin,           // DROP, CLOSE, an unlock and so on
  RunsDdl,
  ListsStatements, // it may read pg_prepared_statements
  AnyRelation,     // it uses relations whose names are computed
  WritesAnywhere,
  CallsNextval,
  CallsCurrval, // or lastval()
  // Unknown code does not count as having the rest.
  SetsHiddenState, // OutlivesReset by a known statement, such as setseed() or LOAD
  NeedsReset,      // hidden settings are unlikely: no pin, but the next client must not see them
  SetsParameter,   // visibly, for the session or the transaction
  SetsPassedName,  // a session parameter whose name is the first argument or a bound value
  SetsUnknownName, // a session parameter whose name is computed
  OtherLanguage,   // neither SQL nor PL/pgSQL, so it may keep state in variables
  Excused,         // an operator's list stands in for a part of the analysis
  FoldsSetting,    // an IMMUTABLE function reads a setting, so a cached plan contains its value
  CreatesTemp,     // a temporary relation, which may hide a permanent one
  AttachesCode,    // it creates a trigger, rule or policy
};

// In dynamic SQL, words with this prefix stand for the parts that are computed. The suffix marks an
// unchanged argument of the function.
inline constexpr std::string_view kPlaceholderPrefix = "pgweir_any_";
inline constexpr std::string_view kPassedSuffix = "_passed";

class CodeEffects {
public:
  using Bits = std::uint32_t;

  CodeEffects() = default;
  explicit CodeEffects(Bits bits) : bits_(bits) {}
  template <typename... Effects> static CodeEffects of(Effects... effects) {
    CodeEffects code;
    code.add(effects...);
    return code;
  }
  // Of SQL that cannot be read.
  static CodeEffects unknown_sql() { return CodeEffects(kAll & ~mask(Effect::AnyRelation)); }
  // Of a function in another language. These rarely set custom parameters.
  static CodeEffects unknown_language() {
    return CodeEffects(probed().bits_ | mask(Effect::OutlivesReset, Effect::OtherLanguage));
  }

  // Of code that cannot be found. A probe of the connection is all that pgweir can do about it.
  static CodeEffects probed() {
    return CodeEffects(unknown_sql().bits_ &
                       ~mask(Effect::UnknownParameters, Effect::OutlivesReset));
  }

  // Of code that normally only evaluates expressions, such as EXPLAIN or a type's input function.
  static CodeEffects incidental() {
    return CodeEffects(mask(Effect::NeedsPrimary, Effect::ChangesTransaction,
                            Effect::ChangesSession, Effect::NeedsReset));
  }

  Bits bits() const { return bits_; }
  // Without what the four constructors above only assume.
  CodeEffects seen() const {
    CodeEffects code = *this;
    code.bits_ &= seen_;
    return code;
  }
  bool none() const { return bits_ == 0; }
  template <typename... Effects> bool has(Effects... any) const {
    return (bits_ & mask(any...)) != 0;
  }
  // The session, the transaction and the catalog are as before, apart from written rows.
  bool is_quiet() const {
    return !has(Effect::ChangesTransaction, Effect::ChangesSession, Effect::RunsDdl);
  }
  // The custom parameters, such as app.tenant, that it may set for the session. In lower case.
  const std::vector<std::string>& parameters() const { return parameters_; }
  const CustomSettings& custom() const { return custom_; }
  void add(const CustomSettings& custom) { custom_.add(custom); }
  // It sets this parameter, at least until the end of the transaction.
  void add_local_parameter(std::string_view name) {
    custom_.set |= name.find(kPlaceholderPrefix) == name.npos ? setting_bit(name) : kAllSettings;
  }
  // SET LOCAL or its equal. A standby can run that for a custom parameter with a constant name.
  void add_local_setting(const std::string& name) {
    constexpr std::size_t kMaxLocals = 32;
    add(Effect::ChangesTransaction, Effect::SetsParameter);
    add_local_parameter(name);
    if (std::ranges::find(locals_, name) != locals_.end()) return;
    if (!is_plain_custom_name(name) || locals_.size() == kMaxLocals)
      return add(Effect::NeedsPrimary);
    locals_.push_back(name);
  }
  const std::vector<std::string>& locals() const { return locals_; }
  // It is a plain read, except that it may set locals().
  bool only_sets_locals() const {
    return !locals_.empty() && bits_ == mask(Effect::ChangesTransaction, Effect::SetsParameter);
  }

  template <typename... Effects> void add(Effect first, Effects... more) {
    bits_ |= mask(first, more...);
    seen_ |= mask(first, more...);
  }
  template <typename... Effects> void remove(Effects... effects) { bits_ &= ~mask(effects...); }
  // It sets this parameter for the session.
  void add_parameter(std::string_view name) {
    constexpr std::size_t kMaxParameters = 200;
    constexpr std::size_t kMaxNameBytes = 128;
    add(Effect::NeedsPrimary, Effect::ChangesSession, Effect::SetsParameter);
    add_local_parameter(name);
    if (name.find(kPlaceholderPrefix) != name.npos)
      return add_computed_name(is_passed(name) ? Effect::SetsPassedName : Effect::SetsUnknownName);
    if (name == "seed") add(Effect::OutlivesReset, Effect::SetsHiddenState);
    if (name.find('.') == name.npos || std::ranges::find(parameters_, name) != parameters_.end())
      return;
    if (parameters_.size() == kMaxParameters || name.size() > kMaxNameBytes)
      return add_computed_name(Effect::SetsUnknownName);
    parameters_.emplace_back(name);
  }
  // `kind` is one of the three effects for such names.
  void add_computed_name(Effect kind) {
    add(Effect::NeedsPrimary, Effect::ChangesSession, Effect::SetsParameter,
        Effect::UnknownParameters, kind);
    custom_.set = kAllSettings;
  }
  // The caller may compute the name that it passes.
  void lose_passed_name() {
    if (has(Effect::SetsPassedName)) add(Effect::SetsUnknownName);
  }
  void add(const CodeEffects& other) {
    for (const std::string& name : other.parameters_) add_parameter(name);
    for (const std::string& name : other.locals_) add_local_setting(name);
    bits_ |= other.bits_;
    seen_ |= other.seen_;
    custom_.add(other.custom_);
  }
  void restore(Bits bits) { bits_ = bits; }
  bool operator==(const CodeEffects& other) const {
    return bits_ == other.bits_ && parameters_ == other.parameters_ && locals_ == other.locals_ &&
           custom_ == other.custom_;
  }

private:
  template <typename... Effects> static constexpr Bits mask(Effects... effects) {
    return static_cast<Bits>(((1U << static_cast<unsigned>(effects)) | ...));
  }
  // It needs no quoting, and is neither computed nor one of pgweir's own.
  static bool is_plain_custom_name(std::string_view name) {
    constexpr std::size_t kMaxNameBytes = 128;
    return name.size() <= kMaxNameBytes && name.find('.') != name.npos &&
           name.find("pgweir") == name.npos &&
           name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789_.") == name.npos;
  }
  // The name is one placeholder, of an argument.
  static bool is_passed(std::string_view name) {
    if (name.starts_with(' ') && name.ends_with(' ')) name = name.substr(1, name.size() - 2);
    return name.rfind(kPlaceholderPrefix) == 0 && name.ends_with(kPassedSuffix);
  }
  static constexpr unsigned kAll = (2U << static_cast<unsigned>(Effect::CallsCurrval)) - 1;

  Bits bits_ = 0;
  Bits seen_ = 0;
  std::vector<std::string> parameters_;
  std::vector<std::string> locals_;
  CustomSettings custom_;
};

} // namespace weir::parser
