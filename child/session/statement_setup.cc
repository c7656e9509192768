#include "child/session/statement_setup.h"

#include "child/session/statement_mapper.h"
#include "child/state/parse_settings.h"
#include "common/wire/encode.h"

namespace weir::child {
namespace {

constexpr std::uint64_t kClosed = UINT64_MAX;
constexpr std::uint64_t kPlaceholder = 0; // the name may exist, but not with the client's text

// A statement that is there for its name alone.
std::string stand_in(std::string_view name) {
  std::string text = "PREPARE \"";
  for (const char c : name) text.append(c == '"' ? 2 : 1, c);
  return text + "\" AS SELECT 1";
}

// What stands behind ITEM in its batch could as well be prepared before it.
bool leaves_texts_alone(const BatchItem& item) {
  if (item.what != Sent::Execute) return true;
  if (item.statement == nullptr || item.statement->facts == nullptr) return false;
  const parser::StatementFacts& facts = item.statement->facts->facts;
  const bool sets_modes = !facts.statements.empty() &&
                          facts.statements.front().kind == parser::StatementKind::SetTransaction;
  return !sets_modes && !may_change_parse_settings(facts, true);
}

} // namespace

struct StatementSetup::Work {
  std::string messages;
  int ready_count = 0;
  std::map<std::string, std::uint64_t, std::less<>> names; // with their new generation
  std::set<std::uint64_t> shared;
  bool closes_shared = false;
  bool needs_primary = false;

  void sync() {
    wire::encode_sync(messages);
    ++ready_count;
  }
  void add_synced(std::string_view more) {
    messages += more;
    ++ready_count;
  }
};

bool StatementSetup::needs_idle_connection(const Backend& backend, const Batch& batch,
                                           const RoutePlan& plan, bool after_sync) const {
  constexpr std::size_t kMaxPending = 4096; // their memory is not counted yet
  if (plan.shows_prepared || names_.pending() > kMaxPending) return true;
  const auto depends = [&](const BatchItem& item) {
    return item.parses()
               ? item.shared_number() != 0 && names_.is_shared_pending(item.shared_number())
               : needs_other_settings(backend, item) || (after_sync && awaits_parse(item));
  };
  return !names_.empty() &&
         (statements_.parses_existing_name(batch) || batch.any(depends) ||
          statements_.names_sql_statement(batch) || !knows_columns(backend, batch, plan) ||
          plan.any_statement(names_prepared));
}

// What the name means on the connection depends on whether an earlier batch fails.
bool StatementSetup::awaits_parse(const BatchItem& item) const {
  if (!item.uses_statement() || names_.nothing_pending() ||
      (!item.statement_name.empty() && !names_.known().contains(item.statement_name)))
    return false;
  return item.last_parse == nullptr &&
         (names_.is_pending(item.statement_name) || names_.is_shared_pending(item.shared_number()));
}

bool StatementSetup::has_statements(const Backend& backend, const Batch& batch,
                                    const RoutePlan& plan) const {
  if (!may_lack(backend, plan)) return true;
  const Work work = missing(backend, batch, plan);
  return work.ready_count == 0 && !work.needs_primary;
}

StatementSetup::Work StatementSetup::missing(const Backend& backend, const Batch& batch,
                                             const RoutePlan& plan) const {
  Work work;
  if (plan.shows_prepared) {
    add_all_names(backend, work);
    return work;
  }
  for (const BatchItem& item : batch.items) {
    if (needs_other_settings(backend, item) && !binds_outdated(backend, batch, item))
      add_with_settings(backend, *item.statement, work);
  }
  for (const RoutePlan::Entry& entry : plan.entries) add_sql_names(backend, *entry.text, work);
  for (const BatchItem& item : batch.items) {
    if (item.what != Sent::Close && !item.statement_name.empty() &&
        names_.is_by_sql(item.statement_name))
      add_name(backend, item.statement_name, item.parses(), work);
  }
  return work;
}

// pg_prepared_statements must show the client's names and no others. That takes two round trips.
void StatementSetup::add_all_names(const Backend& backend, Work& work) const {
  const auto close = [&](std::uint64_t number) {
    wire::encode_close(work.messages, 'S', client_.registry().server_name(number));
  };
  for (const auto& entry : backend.shared) close(entry.first);
  for (const std::uint64_t number : backend.unusable) close(number);
  work.closes_shared = !work.messages.empty();
  if (work.closes_shared) return work.sync();
  for (const auto& [name, statement] : names_.known()) {
    if (!name.empty()) add_name(backend, name, false, work);
  }
}

void StatementSetup::add_sql_names(const Backend& backend, const Resolution& text,
                                   Work& work) const {
  using enum parser::StatementKind;
  // Unknown code may execute any of them.
  if (text.effects.opaque_state && client_.shares_connections() && client_.is_writable(backend)) {
    for (const auto& [name, statement] : names_.known()) {
      if (statement->by_sql) add_name(backend, name, false, work);
    }
  }
  for (const parser::Statement& statement : text.facts->facts.statements) {
    if (names_prepared(statement))
      add_name(backend, statement.identifier, is_one_of(statement.kind, Prepare, Deallocate), work);
  }
}

void StatementSetup::add_name(const Backend& backend, std::string_view name, bool name_only,
                              Work& work) const {
  const PreparedPtr statement = names_.find(name);
  if (work.names.contains(name) ||
      (effects_.pins().has(Pin::Prepared) && (statement == nullptr || statement->by_sql)))
    return;
  const auto there = backend.prepared.find(name);
  const bool exists = there != backend.prepared.end();
  if (statement == nullptr ? !exists
                           : exists && (name_only || there->second == statement->generation))
    return;
  if (statement == nullptr) {
    wire::encode_close(work.messages, 'S', name);
    work.names.emplace(name, kClosed);
    work.sync();
  } else if (name_only) {
    work.messages += prepare_messages(stand_in(name));
    work.names.emplace(name, kPlaceholder);
    work.sync();
  } else {
    add_definition(backend, *statement, work);
  }
}

void StatementSetup::add_definition(const Backend& backend, const PreparedStatement& statement,
                                    Work& work) const {
  const bool primary = client_.is_writable(backend);
  const bool repeatable =
      statement.by_sql ? statements_.is_current(statement) ||
                             (primary && statement.settings && !statement.prepare_text.empty())
                       : !statement.parse_message.empty();
  work.needs_primary |= !repeatable && !primary;
  if (!repeatable) return;
  if (backend.prepared.contains(statement.name))
    wire::encode_close(work.messages, 'S', statement.name);
  work.names.emplace(statement.name, statement.generation);
  const std::string parse =
      statement.by_sql ? prepare_messages(statement.prepare_text) : statement.parse_message;
  if (statement.settings && settings_for_parse(state_) != statement.settings)
    return work.add_synced(
        as_then(parse, *statement.settings, backend.status == 'T', current_names_));
  work.messages += parse;
  work.sync();
}

// The connection lacks the item's statement, and the settings have changed since its Parse.
bool StatementSetup::needs_other_settings(const Backend& backend, const BatchItem& item) const {
  if (!item.uses_statement() || item.statement == nullptr) return false;
  const PreparedStatement& statement = *item.statement;
  if (!statement.settings || statement.parse_message.empty()) return false;
  if (statement.under.state == state_.version() && !statement.under.local && !state_.has_local())
    return false;
  if (backend.shared.contains(item.shared_number()) ||
      names_.is_shared_pending(item.shared_number()) || names_.is_pending(statement.name))
    return false;
  if (has_own_copy(backend, statement)) return false;
  return !item.follows_parse() && settings_for_parse(state_) != statement.settings;
}

void StatementSetup::add_with_settings(const Backend& backend, const PreparedStatement& statement,
                                       Work& work) const {
  if (statement.shared == nullptr || !client_.shares_statements()) {
    if (!work.names.contains(statement.name)) add_definition(backend, statement, work);
  } else if (work.shared.insert(statement.shared->number).second) {
    // The server may have it even if it is not on record: an error skips a pipelined Close.
    wire::encode_close(work.messages, 'S', statement.shared->server_name);
    std::string parse;
    encode_renamed(parse, as_bytes(statement.parse_message), statement.shared->server_name);
    work.add_synced(as_then(parse, *statement.settings, backend.status == 'T', current_names_));
  }
}

void StatementSetup::use_primary(lb::Reason reason) {
  attempt_.require_primary(reason);
  attempt_.use(client_.nodes().primary);
}

SetupQueryPtr StatementSetup::prepare(Backend& backend, const Batch& batch, const RoutePlan& plan) {
  if (!may_lack(backend, plan)) return nullptr;
  Work work = missing(backend, batch, plan);
  if (work.needs_primary && (transaction_.node() != backend.node() || transaction_.can_move())) {
    use_primary(lb::Reason::PreparedBefore);
    return nullptr;
  }
  if (work.ready_count == 0) return nullptr;
  auto query = setup_messages(backend, std::exchange(work.messages, {}), {}, work.ready_count);
  query->takes_locks = true;
  query->handler = [this, &backend, work = std::move(work)](InternalResult& result) {
    return on_prepared(backend, work, result);
  };
  return query;
}

SetupOutcome StatementSetup::on_prepared(Backend& backend, const Work& work,
                                         const InternalResult& result) {
  for (const auto& [name, generation] : work.names) {
    backend.prepared.insert_or_assign(name, result.error ? kPlaceholder : generation);
    if (generation == kClosed && !result.error) backend.prepared.erase(name);
  }
  if (result.error) return on_failure(backend, result);
  if (work.closes_shared) {
    backend.shared.clear();
    backend.unusable.clear();
  }
  for (const std::uint64_t number : work.shared) {
    backend.shared[number] = {++backend.shared_uses, client_.catalog_epoch()};
    std::erase(backend.unusable, number);
  }
  return SetupOutcome::Continue;
}

// False if the transaction cannot leave the standby, or if that stands in for the primary.
bool StatementSetup::leave_standby(const Backend& standby) {
  if (client_.is_primary(standby)) return false;
  if (transaction_.node() == standby.node()) {
    if (!transaction_.can_move()) return false;
    transaction_.detach();
  }
  use_primary(lb::Reason::RunAgain);
  return true;
}

SetupOutcome StatementSetup::on_failure(const Backend& backend, const InternalResult& result) {
  checked_offset_ = 0;
  if (client_.is_writable(backend))
    return result.status == 'I' && !std::exchange(current_names_, true) ? SetupOutcome::Continue
                                                                        : SetupOutcome::Refuse;
  if (!leave_standby(backend)) return SetupOutcome::Refuse;
  client_.write_log(log::Level::Info,
                    "could not prepare a statement on node {}; using the primary: {}",
                    backend.node(), result.error->one_line());
  return SetupOutcome::Continue;
}

SetupQueryPtr StatementSetup::read_settings(Backend& backend) {
  if (!statements_.has_unread_settings() || backend.status != 'T' ||
      backend.node() != transaction_.node())
    return nullptr;
  auto query = setup_messages(backend, ask_settings_for_parse(), [this](InternalResult& result) {
    statements_.on_settings_read(result.error ? std::nullopt : settings_of_rows(result.rows));
    return SetupOutcome::Continue;
  });
  query->keeps_unnamed = true;
  return query;
}

bool StatementSetup::has_unchecked_columns(const Backend& backend, const Batch& batch,
                                           const BatchItem& item) const {
  if (!relies_on_columns(batch, item)) return false;
  const PreparedStatement& statement = *item.statement;
  if (!client_.shares_statements())
    return !has_own_copy(backend, statement) && !names_.is_pending(statement.name) &&
           !statement.parse_message.empty();
  return item.shared_number() != 0 && columns_on(backend, item) != statement.shape &&
         !backend.prepared.contains(statement.name);
}

const BatchItem* StatementSetup::unchecked_bind(const Backend& backend, const Batch& batch,
                                                const RoutePlan& plan) const {
  if (!batch.extended() || plan.shows_prepared || transaction_.status() == 'E') return nullptr;
  const std::size_t checked = backend.serial == checked_on_ ? checked_offset_ : 0;
  for (const BatchItem& item : batch.items) {
    if (item.offset >= checked && has_unchecked_columns(backend, batch, item))
      return std::all_of(batch.items.data(), &item, leaves_texts_alone) ? &item : nullptr;
  }
  return nullptr;
}

// Takes many for one round trip, because the batch is routed again after each.
std::vector<PreparedPtr> StatementSetup::take_unchecked(const Backend& backend, const Batch& batch,
                                                        const BatchItem& first, bool before_begin) {
  std::vector<PreparedPtr> statements;
  SmallMap<std::uint64_t, bool> seen;
  std::size_t size = 0;
  checked_on_ = backend.serial;
  for (const BatchItem& bind : std::span(&first, batch.items.data() + batch.items.size())) {
    if (!leaves_texts_alone(bind) || size > 4 * Batch::kLimit) break;
    checked_offset_ = bind.offset + 1;
    if (!has_unchecked_columns(backend, batch, bind)) continue;
    const PreparedStatement& statement = *bind.statement;
    const std::uint64_t id =
        client_.shares_statements() ? bind.shared_number() : statement.generation;
    if ((before_begin && !statement.settings) || std::exchange(seen[id], true)) continue;
    statements.push_back(bind.statement);
    size += statement.parse_message.size() + (statement.settings ? statement.settings->size() : 0);
  }
  return statements;
}

SetupQueryPtr StatementSetup::check_columns(Backend& backend, const Batch& batch,
                                            const RoutePlan& plan) {
  const BatchItem* first = unchecked_bind(backend, batch, plan);
  if (first == nullptr) return nullptr;
  const bool before_begin = !transaction_.idle() && backend.status == 'I';
  const std::vector<PreparedPtr> statements = take_unchecked(backend, batch, *first, before_begin);
  if (statements.empty()) return nullptr;
  const bool lacks_settings =
      before_begin && (state_.has_local() || state_.version() != state_.block_version());
  const auto current = statements_.parse_settings(batch.changes_reading);
  const bool is_shared = client_.shares_statements();
  std::string messages;
  bool keeps_unnamed = true;
  for (const PreparedPtr& statement : statements) {
    const std::string& name = is_shared ? statement->shared->server_name : statement->name;
    std::string describe;
    encode_renamed(describe, as_bytes(statement->parse_message), name);
    wire::encode_describe(describe, 'S', name);
    client_.traffic.count(shmem::Traffic::ServerParses);
    if (statement->settings && (lacks_settings || current != statement->settings)) {
      messages += as_then(describe, *statement->settings, backend.status == 'T', !before_begin);
      keeps_unnamed = false;
    } else {
      wire::encode_sync(messages += describe);
    }
  }
  auto query = is_shared ? describe_shared(backend, batch, statements, messages)
                         : describe_own(backend, statements, messages);
  query->keeps_unnamed = keeps_unnamed;
  query->takes_locks = true;
  return query;
}

SetupQueryPtr StatementSetup::describe_own(Backend& backend,
                                           const std::vector<PreparedPtr>& statements,
                                           const std::string& messages) {
  std::string closes;
  for (const PreparedPtr& statement : statements) {
    wire::encode_close(closes, 'S', statement->name);
    backend.prepared.erase(statement->name);
  }
  const auto described = [this, &backend, statements](InternalResult& result) {
    return on_described(backend, statements, result);
  };
  return setup_messages(backend, closes + messages, described, static_cast<int>(statements.size()));
}

SetupOutcome StatementSetup::on_described(Backend& backend,
                                          const std::vector<PreparedPtr>& statements,
                                          const InternalResult& result) {
  std::vector<PreparedPtr> changed;
  for (const auto& [index, shape] : result.shapes) {
    const PreparedPtr& statement = statements.at(index);
    const bool is_same = shape == statement->shape;
    backend.prepared[statement->name] = is_same ? statement->generation : kPlaceholder;
    if (!is_same) changed.push_back(statement);
  }
  if (result.error && result.status != 'I') return on_failure(backend, result);
  // A standby may only lag, so the primary decides if it can.
  const bool may_lag = !client_.is_writable(backend) && client_.nodes().primary >= 0;
  if (!changed.empty() && may_lag && leave_standby(backend)) return SetupOutcome::Continue;
  for (PreparedPtr& statement : changed) {
    statement->has_other_shape = true;
    outdated_.push_back(std::move(statement));
  }
  return SetupOutcome::Continue;
}

SetupQueryPtr StatementSetup::describe_shared(Backend& backend, const Batch& batch,
                                              const std::vector<PreparedPtr>& statements,
                                              const std::string& messages) {
  std::vector<std::uint64_t> numbers(statements.size());
  std::ranges::transform(statements, numbers.begin(),
                         [](const PreparedPtr& one) { return one->shared->number; });
  std::string closes;
  const auto close = [&](std::uint64_t number) {
    wire::encode_close(closes, 'S', client_.registry().server_name(number));
    backend.shared.erase(number);
    std::erase(backend.unusable, number);
  };
  std::ranges::for_each(numbers, close); // the connection's copy may be the outdated one
  const std::int64_t limit = client_.config().max_prepared_statements - std::ssize(numbers) + 1;
  std::ranges::for_each(statements_to_evict(backend, batch, limit), close);
  const auto described = [this, &backend, numbers](InternalResult& result) {
    const auto record = [&](std::uint64_t number, ResultShape shape) {
      backend.shared[number] = {++backend.shared_uses, client_.catalog_epoch(), shape};
    };
    if (!result.error) std::ranges::for_each(numbers, [&](auto number) { record(number, 0); });
    for (const auto& [index, shape] : result.shapes) record(numbers.at(index), shape);
    // Outside a transaction the batch will meet the same error in its proper place.
    return result.error && result.status != 'I' ? on_failure(backend, result)
                                                : SetupOutcome::Continue;
  };
  return setup_messages(backend, closes + messages, described, static_cast<int>(numbers.size()));
}

} // namespace weir::child
