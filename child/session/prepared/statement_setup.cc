#include "child/session/prepared/statement_setup.h"

#include <ranges>

#include "child/session/prepared/statement_mapper.h"
#include "child/state/parse_settings.h"
#include "common/base/sql_literal.h"
#include "common/base/sqlstate.h"
#include "common/wire/encode.h"

namespace weir::child {
namespace {

constexpr std::uint64_t kClosed = UINT64_MAX;
constexpr std::uint64_t kPlaceholder = 0; // the name may exist, but not with the client's text

// A statement that is there for its name alone.
std::string stand_in(std::string_view name) {
  return "PREPARE " + double_quoted(name) + " AS SELECT 1";
}

Error other_columns_error() {
  Error error =
      make_error(sqlstate::kFeatureNotSupported, "cached plan must not change result type");
  error.from_server = true;
  return error;
}

} // namespace

struct StatementSetup::Work {
  std::string messages;
  int ready_count = 0;
  std::map<std::string, std::uint64_t, std::less<>> names; // with their new generation
  std::set<std::uint64_t> shared;
  // Of SQL PREPARE. The server compares a statement's columns only with those of the same copy.
  std::vector<std::string> described;
  // By the batch itself.
  std::set<std::string, std::less<>> executed;
  std::set<std::string, std::less<>> redefined;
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
  if (plan.shows_prepared || core_.names.pending() > kMaxPending) return true;
  const auto depends = [&](const BatchItem& item) {
    return item.parses()
               ? item.shared_number() != 0 && core_.names.is_shared_pending(item.shared_number())
               : needs_other_settings(backend, item) || (after_sync && awaits_parse(item));
  };
  return !core_.names.empty() &&
         (statements_.parses_existing_name(batch) || batch.any(depends) ||
          statements_.names_sql_statement(batch) || plan.any_statement(names_prepared));
}

// What the name means on the connection depends on whether an earlier batch fails.
bool StatementSetup::awaits_parse(const BatchItem& item) const {
  if (!item.uses_statement() || core_.names.nothing_pending() ||
      (!item.statement_name.empty() && !core_.names.known().contains(item.statement_name)))
    return false;
  return item.last_parse == nullptr && (core_.names.is_pending(item.statement_name) ||
                                        core_.names.is_shared_pending(item.shared_number()));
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
    if (needs_other_settings(backend, item)) add_with_settings(backend, *item.statement, work);
  }
  for (const RoutePlan::Entry& entry : plan.entries) add_sql_names(backend, *entry.text, work);
  for (const BatchItem& item : batch.items) {
    if (item.what == Sent::Close || item.statement_name.empty() ||
        !core_.names.is_by_sql(item.statement_name))
      continue;
    add_name(backend, item.statement_name, item.parses(), work);
    const bool binds_old_one = item.what == Sent::Bind && !item.follows_parse() &&
                               !work.redefined.contains(item.statement_name);
    if (binds_old_one) work.executed.emplace(item.statement_name);
  }
  // The batch may restore the columns first.
  if (plan.any_text([](const Resolution& text) { return text.effects.changes_catalog; }))
    work.executed.clear();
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
  for (const auto& [name, statement] : core_.names.known()) {
    // The server may not be able to parse a command that pgweir answers.
    const parser::Statement* only = only_statement(statement->facts);
    const bool is_local = only != nullptr && only->kind == parser::StatementKind::PoolShow;
    if (!name.empty()) add_name(backend, name, is_local, work);
  }
}

void StatementSetup::add_sql_names(const Backend& backend, const Resolution& text,
                                   Work& work) const {
  using enum parser::StatementKind;
  // Unknown code may execute any of them.
  if (text.effects.opaque_state && client_.shares_connections() && client_.is_home(backend)) {
    for (const auto& [name, statement] : core_.names.known()) {
      if (statement->by_sql) add_name(backend, name, false, work);
    }
  }
  for (const parser::Statement& statement : text.facts->facts.statements) {
    if (!names_prepared(statement) || work.redefined.contains(statement.identifier)) continue;
    const bool name_only = is_one_of(statement.kind, Prepare, Deallocate);
    add_name(backend, statement.identifier, name_only, work);
    if (!name_only) work.executed.insert(statement.identifier);
    if (statement.kind == Prepare) work.redefined.insert(statement.identifier);
  }
}

void StatementSetup::add_name(const Backend& backend, std::string_view name, bool name_only,
                              Work& work) const {
  const PreparedPtr statement = core_.names.find(name);
  if (work.names.contains(name) ||
      (effects_.pins().has(Pin::Prepared) && (statement == nullptr || statement->by_sql)))
    return;
  const bool exists = backend.prepared.contains(name);
  if (statement == nullptr ? !exists : exists && (name_only || has_own_copy(backend, *statement)))
    return;
  if (statement == nullptr) {
    wire::encode_close(work.messages, 'S', name);
    work.names.emplace(name, kClosed);
    work.sync();
  } else if (name_only) {
    wire::encode_run(work.messages, stand_in(name));
    work.names.emplace(name, kPlaceholder);
    work.sync();
  } else {
    add_definition(backend, *statement, work);
  }
}

void StatementSetup::add_definition(const Backend& backend, const PreparedStatement& statement,
                                    Work& work) const {
  const bool primary = client_.is_home(backend);
  const bool repeatable =
      statement.by_sql ? statements_.is_current(statement) ||
                             (primary && statement.settings && !statement.prepare_text.empty())
                       : !statement.parse_message.empty();
  work.needs_primary |= !repeatable && !primary;
  if (!repeatable) return;
  if (backend.prepared.contains(statement.name))
    wire::encode_close(work.messages, 'S', statement.name);
  work.names.emplace(statement.name, statement.generation);
  std::string parse = statement.by_sql ? std::string() : statement.parse_message;
  if (statement.by_sql) {
    wire::encode_run(parse, statement.prepare_text);
    wire::encode_describe(parse, 'S', statement.name);
    work.described.push_back(statement.name);
  }
  if (statement.settings && settings_for_parse(core_.state) != statement.settings)
    return work.add_synced(as_then(parse, backend.baseline.complete(*statement.settings),
                                   backend.status == 'T', current_names_));
  work.messages += parse;
  work.sync();
}

// The connection lacks the item's statement, and the settings have changed since its Parse.
bool StatementSetup::needs_other_settings(const Backend& backend, const BatchItem& item) const {
  if (!item.uses_statement() || item.statement == nullptr) return false;
  const PreparedStatement& statement = *item.statement;
  if (!statement.settings || statement.parse_message.empty()) return false;
  if (statement.under.state == core_.state.version() && !statement.under.local &&
      !core_.state.has_local())
    return false;
  if (backend.shared.contains(item.shared_number()) ||
      core_.names.is_shared_pending(item.shared_number()) || core_.names.is_pending(statement.name))
    return false;
  if (has_own_copy(backend, statement)) return false;
  return !item.follows_parse() && settings_for_parse(core_.state) != statement.settings;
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
    work.add_synced(as_then(parse, backend.baseline.complete(*statement.settings),
                            backend.status == 'T', current_names_));
  }
}

void StatementSetup::use_primary(lb::Reason reason) {
  core_.attempt.require_primary(reason);
  core_.attempt.use(client_.nodes().primary);
}

SetupQueryPtr StatementSetup::prepare(Backend& backend, const Batch& batch, const RoutePlan& plan) {
  if (std::exchange(must_abort_, false)) return setup_abort(backend, other_columns_error());
  if (!may_lack(backend, plan)) return nullptr;
  Work work = missing(backend, batch, plan);
  if (work.needs_primary &&
      (core_.transaction.node() != backend.node() || core_.transaction.can_move())) {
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

// The first copy's columns are those that the client gets. False if a later one has others.
bool StatementSetup::keeps_columns(const Work& work, std::span<const ResultShape> shapes) const {
  for (const auto& [name, shape] : std::views::zip(work.described, shapes)) {
    const PreparedPtr statement = core_.names.find(name);
    if (statement == nullptr || shape == 0) continue;
    if (statement->shape == 0) statement->shape = shape;
    if (statement->shape != shape && work.executed.contains(name)) return false;
  }
  return true;
}

SetupOutcome StatementSetup::on_prepared(Backend& backend, const Work& work,
                                         InternalResult& result) {
  const bool has_other_columns = !result.error && !keeps_columns(work, result.shapes);
  if (has_other_columns) result.error = other_columns_error();
  for (const auto& [name, generation] : work.names) {
    backend.shapes.erase(name);
    backend.prepared.insert_or_assign(name, result.error ? kPlaceholder : generation);
    if (generation == kClosed && !result.error) backend.prepared.erase(name);
  }
  if (result.error) {
    const SetupOutcome outcome = on_failure(backend, result);
    must_abort_ = has_other_columns && outcome == SetupOutcome::Refuse && result.status == 'T';
    return must_abort_ ? SetupOutcome::Continue : outcome;
  }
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
  if (client_.is_last_resort(standby)) return false;
  if (core_.transaction.node() == standby.node()) {
    if (!core_.transaction.can_move()) return false;
    core_.transaction.detach();
  }
  use_primary(lb::Reason::RunAgain);
  return true;
}

SetupOutcome StatementSetup::on_failure(const Backend& backend, const InternalResult& result) {
  if (client_.is_home(backend))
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
      backend.node() != core_.transaction.node())
    return nullptr;
  std::string messages;
  encode_named_run(messages, "pgweir_settings", ask_settings_for_parse());
  return setup_named(backend, std::move(messages), [this](InternalResult& result) {
    statements_.on_settings_read(result.error ? std::nullopt : settings_of_rows(result.rows));
    return SetupOutcome::Continue;
  });
}

} // namespace weir::child
