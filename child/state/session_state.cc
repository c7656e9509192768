#include "child/state/session_state.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "child/state/overruled_state.h"
#include "common/base/ascii.h"
#include "common/base/sql_literal.h"
#include "common/base/text.h"

namespace weir::child {
namespace {

bool back_to_default(const parser::SetChange& change) {
  return change.to_default || change.action == parser::SetAction::Reset;
}

std::string set_text(std::string_view parameter, std::string_view value, bool local) {
  constexpr std::size_t kFixedPart = 48;
  std::string text;
  text.reserve(kFixedPart + parameter.size() + value.size());
  append_sql_literal(text += "SELECT pg_catalog.set_config(", parameter);
  append_sql_literal(text += ", ", value);
  text += local ? ", true)" : ", false)";
  return text;
}

// VALUE, given in ENCODING, as a statement that any connection reads alike, whatever its
// client_encoding is.
std::string set_text_of_bytes(std::string_view parameter, std::string_view value,
                              std::string_view encoding) {
  return "SELECT pg_catalog.set_config(" + sql_literal(parameter) +
         ", pg_catalog.convert_from(pg_catalog.decode('" + to_hex(value) + "', 'hex'), " +
         sql_literal(encoding) + "), false)";
}

// Startup packets are read as they are, whatever the client_encoding.
std::string startup_text(std::string_view parameter, std::string_view value) {
  if (!is_ascii(value)) return set_text_of_bytes(parameter, value, "SQL_ASCII");
  // Most clients have one, and SET costs the server less. It reads the values of lists differently.
  if (parameter == "application_name") return "SET application_name = " + sql_literal(value);
  return set_text(parameter, value, false);
}

std::size_t entry_memory(const SessionState::Entry& entry) {
  return sizeof(entry) + entry.parameter.size() + entry.replay.size() + entry.literal.size();
}

} // namespace

void SessionState::set_startup_parameters(Parameters parameters) {
  startup_ = std::move(parameters);
  if (startup_.empty()) startup_stamp_ = 0;
}

std::optional<SessionState::Saved> SessionState::saved() const {
  if (!can_save()) return std::nullopt;
  return Saved{startup_,       entries_,     in_packets_,   version_,
               startup_stamp_, reset_stamp_, discard_stamp_};
}

void SessionState::restore_saved(Saved saved) {
  startup_ = std::move(saved.startup);
  entries_ = std::move(saved.entries);
  in_packets_ = saved.in_packets;
  version_ = saved.version;
  startup_stamp_ = saved.startup_stamp;
  reset_stamp_ = saved.reset_stamp;
  discard_stamp_ = saved.discard_stamp;
}

const SessionState::Entry* SessionState::find(const std::vector<Entry>& entries,
                                              std::string_view parameter) {
  const auto it = std::ranges::find(entries, parameter, &Entry::parameter);
  return it != entries.end() ? &*it : nullptr;
}

const SessionState::Entry* SessionState::find_set(const std::vector<Entry>& entries,
                                                  std::string_view parameter) {
  const Entry* entry = find(entries, parameter);
  return entry != nullptr && !entry->is_reset ? entry : nullptr;
}

std::optional<std::string_view> SessionState::value_in(const Parameters& values,
                                                       std::string_view name) {
  const auto it = std::ranges::find(values, name, &Parameters::value_type::first);
  return it != values.end() ? std::optional<std::string_view>(it->second) : std::nullopt;
}

bool SessionState::takes_back_startup(const parser::Statement& statement) const {
  if (!replays_startup()) return false;
  if (statement.kind == parser::StatementKind::Unknown) return true; // it could
  if (statement.kind == parser::StatementKind::Discard) return statement.all;
  return std::ranges::any_of(statement.sets, [this](const parser::SetChange& change) {
    return change.action == parser::SetAction::ResetAll ||
           (back_to_default(change) && startup_value(change.parameter));
  });
}

void SessionState::apply_local(const parser::SetChange& change) {
  using What = LocalSettings::What;
  has_local_ = true;
  const bool to_default = back_to_default(change);
  locals_.add({to_default           ? What::Default
               : change.has_literal ? What::Value
                                    : What::Unclear,
               change.parameter, to_default ? std::string() : change.literal});
  if (change.parameter == "session_authorization") locals_.add({What::Default, "role", {}});
  const auto value = to_default ? startup_value(change.parameter) : std::nullopt;
  if (value && block_.is_open()) local_again_.emplace_back(change.parameter, *value);
}

// Precedes a change for the session, which overrules SET LOCAL. Without a name: of all parameters.
void SessionState::begin_change(std::string_view parameter) {
  if (!base_) base_ = entries_;
  if (!locals_.empty()) locals_.add({LocalSettings::What::OfSession, std::string(parameter), {}});
}

SessionState::Current SessionState::current(std::string_view parameter) const {
  const LocalSettings::Change* local = locals_.latest(parameter);
  if (local != nullptr && local->what != LocalSettings::What::OfSession) {
    if (local->what == LocalSettings::What::Unclear) return {false, std::nullopt};
    if (local->what == LocalSettings::What::Value) return {true, local->value};
    return {true, startup_value(parameter)};
  }
  const auto value = literal(parameter);
  return {value || !has_set(parameter), value};
}

void SessionState::apply(const parser::SetChange& change, std::string_view encoding) {
  if (change.scope == parser::SetScope::Local) return apply_local(change);
  if (change.action == parser::SetAction::ResetAll) return reset_everything(false);
  begin_change(change.parameter);
  std::erase_if(entries_, [&](const Entry& entry) { return entry.parameter == change.parameter; });
  // SET SESSION AUTHORIZATION resets the role.
  if (change.parameter == "session_authorization")
    std::erase_if(entries_, [](const Entry& entry) { return entry.parameter == "role"; });
  const bool as_typed = encoding.empty() || !change.has_literal || is_ascii(change.replay);
  Entry entry{.parameter = change.parameter,
              .replay = as_typed ? change.replay
                                 : set_text_of_bytes(change.parameter, change.literal, encoding),
              .literal = change.literal,
              .has_literal = change.has_literal && change.action == parser::SetAction::Value,
              .is_reset = back_to_default(change),
              .stamp = ++version_};
  // RESET and SET ... TO DEFAULT go back to the client's own startup value, which the server does
  // not know.
  if (entry.is_reset && startup_value(entry.parameter)) startup_again_ = true;
  entries_.push_back(std::move(entry));
}

// SET SESSION CHARACTERISTICS is kept as what it sets: the same parameters can be set and reset by
// their names.
void SessionState::apply_characteristics(const parser::TransactionModes& modes) {
  const auto set = [this](const std::string& parameter, const std::string& value) {
    const std::string replay = "SET " + parameter + " = '" + value + "'";
    apply({.parameter = parameter, .replay = replay, .literal = value, .has_literal = true}, {});
  };
  using enum parser::TransactionModes::Isolation;
  const std::string level = "default_transaction_isolation";
  if (modes.isolation == ReadUncommitted) set(level, "read uncommitted");
  if (modes.isolation == ReadCommitted) set(level, "read committed");
  if (modes.isolation == RepeatableRead) set(level, "repeatable read");
  if (modes.isolation == Serializable) set(level, "serializable");
  if (modes.read_only != parser::Tristate::Unset)
    set("default_transaction_read_only", modes.read_only == parser::Tristate::Yes ? "on" : "off");
  if (modes.deferrable != parser::Tristate::Unset)
    set("default_transaction_deferrable", modes.deferrable == parser::Tristate::Yes ? "on" : "off");
}

void SessionState::reset_everything(bool discard) {
  begin_change({});
  // RESET ALL leaves role and authorization alone; DISCARD ALL resets them too.
  std::erase_if(entries_,
                [&](const Entry& entry) { return discard || !is_identity(entry.parameter); });
  ++version_;
  (discard ? discard_stamp_ : reset_stamp_) = version_;
  if (replays_startup()) startup_again_ = true;
}

void SessionState::restore(std::vector<Entry> entries) {
  std::vector<Entry> undone;
  for (const Entry& now : entries_) {
    if (find(entries, now.parameter) != nullptr) continue;
    undone.push_back({.parameter = now.parameter,
                      .replay = reset_text(now.parameter),
                      .literal = {},
                      .is_reset = true,
                      .stamp = version_ + 1});
  }
  bool changed = !undone.empty();
  for (Entry& was : entries) {
    const Entry* now = find(entries_, was.parameter);
    if (now == nullptr || now->stamp != was.stamp) {
      was.stamp = version_ + 1;
      changed = true;
    }
  }
  if (!changed) return;
  ++version_;
  std::ranges::move(undone, std::back_inserter(entries));
  entries_ = std::move(entries);
}

void SessionState::add_savepoint(const std::string& name) {
  const Savepoint* last = savepoints_.empty() ? nullptr : &savepoints_.back();
  std::size_t memory = (last != nullptr ? last->memory : 0) + 2 * sizeof(Savepoint) + name.size();
  auto entries = last != nullptr && last->version == version_ ? last->entries : nullptr;
  if (entries == nullptr) {
    entries = std::make_shared<std::vector<Entry>>(entries_);
    for (const Entry& entry : entries_) memory += entry_memory(entry);
  }
  savepoints_.push_back({name, std::move(entries), version_, memory, block_.texts().size() + 1,
                         block_.modes(), locals_.size()});
  block_.add("SAVEPOINT " + double_quoted(name));
}

std::size_t SessionState::memory() const {
  // Settings are searched linearly, so a minimum charge also limits their number. The factor
  // covers the copies for rollback and in state images.
  constexpr std::size_t kMinimumCharge = 16U << 10U;
  std::size_t bytes =
      block_.memory() + (savepoints_.empty() ? 0 : savepoints_.back().memory) + locals_.memory();
  for (const Entry& entry : entries_) bytes += std::max(kMinimumCharge, 3 * entry_memory(entry));
  return bytes;
}

void SessionState::begin_block(const parser::TransactionModes& modes, bool inherited) {
  if (!block_.is_open()) {
    block_version_ = version_;
    savepoints_.clear();
  }
  block_.begin(modes, inherited, !locals_.empty() || has_uncommitted());
}

// As it must be done on a server that does not know the startup values.
void SessionState::note_set(const parser::SetChange& change) {
  const auto value = back_to_default(change) ? startup_value(change.parameter) : std::nullopt;
  block_.add(value ? set_text(change.parameter, *value, change.scope == parser::SetScope::Local)
                   : change.replay);
  if (change.action != parser::SetAction::ResetAll || in_packets_) return;
  for (const auto& [name, startup] : startup_) block_.add(set_text(name, startup, false));
}

void SessionState::end_transaction(bool committed) {
  if (!committed && base_) restore(std::move(*base_));
  base_.reset();
  locals_.truncate(0);
  block_.end();
  savepoints_.clear();
}

void SessionState::on_completed(const parser::Statement& statement, std::string_view completion,
                                std::string_view encoding) {
  using parser::StatementKind;
  switch (statement.kind) {
  case StatementKind::Begin: begin_block(statement.transaction, false); break;
  case StatementKind::Commit:
  case StatementKind::Rollback:
  case StatementKind::TwoPhase: {
    if (statement.kind == StatementKind::TwoPhase && completion != "PREPARE TRANSACTION" &&
        completion != "ROLLBACK")
      break;
    end_transaction(completion == "COMMIT" || completion == "PREPARE TRANSACTION");
    if (statement.transaction.chain) begin_block(block_.chained_modes(), true);
    break;
  }
  case StatementKind::Savepoint: add_savepoint(statement.identifier); break;
  case StatementKind::Release: {
    const auto it = latest_savepoint(statement.identifier);
    // Drivers that wrap each statement in a savepoint must not reach the memory limit.
    if (it != savepoints_.rend() && it->block_size == block_.texts().size()) {
      block_.truncate(it->block_size - 1);
    } else {
      block_.add("RELEASE SAVEPOINT " + double_quoted(statement.identifier));
    }
    if (it != savepoints_.rend()) savepoints_.erase(std::next(it).base(), savepoints_.end());
    break;
  }
  case StatementKind::RollbackTo: {
    const auto it = latest_savepoint(statement.identifier);
    if (it == savepoints_.rend()) break;
    restore(*it->entries);
    block_.roll_back(it->block_size, it->modes);
    locals_.truncate(it->locals);
    savepoints_.erase(it.base(), savepoints_.end());
    break;
  }
  case StatementKind::Discard:
    if (!statement.all) break;
    reset_everything(true);
    base_.reset(); // a server commits it at once, whatever comes behind it in its batch
    break;
  case StatementKind::Unknown:
    // A text that could not be looked at: only its tags tell.
    if (completion == "RESET" || completion == "SET") startup_again_ = replays_startup();
    break;
  default: break;
  }
  for (const parser::SetChange& change : statement.sets) {
    if (change.parameter == "session_characteristics") {
      apply_characteristics(statement.transaction);
    } else {
      apply(change, encoding);
    }
    if (block_.is_open()) note_set(change);
  }
  if (statement.kind == StatementKind::SetTransaction) block_.set_modes(statement.transaction);
}

void SessionState::begin_refused() {
  begin_block({}, false);
  block_.fail();
}

StateVersion SessionState::on_ready(char status, bool failed) {
  if (status != 'T') local_again_.clear();
  if (status == 'E') block_.fail();
  if (status != 'I') return version_;
  has_local_ = false;
  end_transaction(!failed);
  const StateVersion reached = version_;
  if (std::exchange(startup_again_, false)) startup_stamp_ = ++version_;
  if (leaves_out()) {
    require_left_out();
    left_out_.clear();
    startup_left_out_ = false;
  }
  return reached;
}

void SessionState::require_left_out() {
  const StateVersion next = version_ + 1;
  for (Entry& entry : entries_) {
    const bool still = std::ranges::any_of(left_out_, [&](const Entry& was) {
      return was.parameter == entry.parameter && was.replay == entry.replay;
    });
    if (!still || entry.is_reset) continue;
    entry.stamp = next;
    version_ = next;
  }
  if (startup_left_out_) version_ = startup_stamp_ = next;
}

StateVersion SessionState::adopt(const std::vector<Found>& found, std::string_view encoding) {
  for (const Found& one : found) {
    if (one.parameter.starts_with("transaction_")) continue; // of a transaction that is over
    const Entry* entry = find_set(entries_, one.parameter);
    const bool set = entry != nullptr;
    const auto startup = startup_value(one.parameter);
    parser::SetChange change;
    change.parameter = one.parameter;
    if (!one.value) {
      if (!set && startup) startup_again_ = true;
      if (!set) continue;
      change.action = parser::SetAction::Reset;
      change.replay = reset_text(one.parameter);
    } else {
      const bool as_recorded =
          set ? entry->has_literal && entry->literal == *one.value : startup == *one.value;
      // One of an application ("app.x") that was reset, or only asked for.
      const bool nothing =
          !set && !startup && one.value->empty() && one.parameter.find('.') != std::string::npos;
      if (as_recorded || nothing) continue;
      change.literal = *one.value;
      change.has_literal = true;
      change.replay = set_text(one.parameter, *one.value, false);
    }
    apply(change, encoding);
  }
  return on_ready('I', false);
}

const SessionState::Parameters& SessionState::owed_startup() const {
  static const Parameters none;
  return startup_again_ ? startup_ : none;
}

void SessionState::startup_restored() {
  local_again_.clear();
  if (std::exchange(startup_again_, false)) startup_stamp_ = ++version_;
}

Replay SessionState::difference(StateVersion applied, bool before_block) const {
  const std::vector<Entry>& wanted = before_block && base_ ? *base_ : entries_;
  Replay replay;
  if (applied == version_) return replay;
  replay.discard_all = applied != 0 && applied < discard_stamp_;
  const bool everything = applied == 0 || replay.discard_all;
  replay.reset_all = !everything && applied < reset_stamp_;
  const bool startup =
      replays_startup() && (everything || replay.reset_all || applied < startup_stamp_);
  bool work = startup;
  std::vector<const Entry*> others;
  for (const Entry& entry : wanted) {
    const bool needed = everything ? !entry.is_reset : (entry.stamp > applied || replay.reset_all);
    work |= needed;
    if (needed && !is_identity(entry.parameter)) others.push_back(&entry);
  }
  if (!work) return replay;
  // Parameters are set with the rights of the login role: go back to it first, and into the role
  // again at the end.
  replay.reset_identity =
      !everything && std::ranges::any_of(wanted, is_identity, &Entry::parameter);
  if (startup) {
    for (const auto& parameter : startup_) {
      // overridden: below, or the backend has that already
      if (find_set(wanted, parameter.first) != nullptr) continue;
      if (is_ascii(parameter.second)) {
        replay.parameters.push_back(parameter);
      } else {
        replay.statements.push_back(startup_text(parameter.first, parameter.second));
      }
    }
  }
  std::ranges::stable_sort(others, {}, &Entry::stamp);
  for (const Entry* entry : others) {
    // Back to the startup value, which the server does not know.
    if (const auto value = startup_value(entry->parameter); entry->is_reset && value) {
      if (!startup) replay.parameters.emplace_back(entry->parameter, *value);
      continue;
    }
    replay.statements.push_back(entry->is_reset ? reset_text(entry->parameter) : entry->replay);
  }
  for (const std::string_view name : {"session_authorization", "role"}) {
    if (const Entry* entry = find_set(wanted, name)) replay.statements.push_back(entry->replay);
  }
  return replay;
}

StateImage SessionState::image(bool before_block) const {
  const std::vector<Entry>& wanted = before_block && base_ ? *base_ : entries_;
  StateImage image;
  for (const auto& [name, value] : startup_) {
    if (!in_packets_ && find_set(wanted, name) == nullptr)
      image.settings.push_back({name, startup_text(name, value)});
  }
  std::vector<const Entry*> set;
  for (const Entry& entry : wanted) {
    if (!entry.is_reset) set.push_back(&entry);
  }
  const auto rank = [](const Entry* entry) {
    return entry->parameter == "role" ? 2 : entry->parameter == "session_authorization" ? 1 : 0;
  };
  std::ranges::sort(set, {}, [&](const Entry* one) { return std::pair(rank(one), one->stamp); });
  for (const Entry* entry : set) image.settings.push_back({entry->parameter, entry->replay});
  return image;
}

Replay SessionState::without(const OverruledState& overruled, StateVersion applied,
                             bool before_block) const {
  Replay replay;
  replay.discard_all = difference(applied, before_block).discard_all;
  replay.reset_identity = replay.reset_all = true;
  for (StateImage::Setting& setting : image(before_block).settings) {
    if (!overruled.has(setting.parameter)) replay.statements.push_back(std::move(setting.replay));
  }
  return replay;
}

void SessionState::leave_out(const OverruledState& overruled) {
  left_out_.clear();
  for (const Entry& entry : entries_) {
    if (!entry.is_reset && overruled.has(entry.parameter)) left_out_.push_back(entry);
  }
  startup_left_out_ = !in_packets_ && std::ranges::any_of(startup_, [&](auto& one) {
    return overruled.has(one.first);
  });
  require_left_out();
}

std::optional<std::string_view> SessionState::literal(std::string_view parameter) const {
  const Entry* entry = find_set(entries_, parameter);
  if (entry == nullptr) return value_in(startup_, parameter);
  return entry->has_literal ? std::optional<std::string_view>(entry->literal) : std::nullopt;
}

std::vector<std::string> SessionState::known_parameters() const {
  std::vector<std::string> names;
  for (const Entry& entry : entries_) {
    if (!entry.is_reset) names.push_back(entry.parameter);
  }
  for (const auto& startup : startup_) names.push_back(startup.first);
  return names;
}

} // namespace weir::child
