#include "child/session/prepared/statement_mapper.h"

#include "child/state/parse_settings.h"
#include "common/base/byte_reader.h"
#include "common/base/sqlstate.h"
#include "common/wire/encode.h"

namespace weir::child {
namespace {

// Finds the end of a batch's leading transaction control. Later statements are prepared there: a
// failed transaction rejects Parse, and a Parse before SET TRANSACTION takes the snapshot.
class LeadingControl {
public:
  void on_execute(const BatchItem& item, std::size_t index) {
    using enum parser::StatementKind;
    const parser::Statement* only = only_statement(item.text_facts());
    if (item.text_facts() == nullptr ||
        (only != nullptr && only->kind == Set && !is_parse_setting(only->identifier)))
      return;
    leading_ = leading_ && only != nullptr &&
               is_one_of(only->kind, Begin, SetTransaction, Commit, Rollback, Savepoint, Release,
                         RollbackTo);
    if (leading_) end_ = index + 1;
  }
  std::size_t end() const { return end_; }

private:
  std::size_t end_ = 0;
  bool leading_ = true;
};

bool parsed_as_sent_before(const BatchItem& item, const PreparedPtr& statement) {
  return item.last_parse != nullptr && item.last_parse->statement == statement &&
         item.last_parse->naming == Naming::AsSent;
}

// The least recently used statements that the batch does not need, to get below `limit`.
std::vector<std::uint64_t> statements_to_evict(const ServerStatements& server, const Batch& batch,
                                               std::int64_t limit) {
  if (std::ssize(server.shared) < limit) return {};
  SmallMap<std::uint64_t, bool> needed;
  for (const BatchItem& item : batch.items) needed[item.shared_number()] = true;
  boost::container::small_vector<std::pair<std::uint64_t, std::uint64_t>, 256> by_use;
  for (const auto& [number, statement] : server.shared) {
    if (!needed.contains(number)) by_use.emplace_back(statement.used, number);
  }
  const auto end =
      by_use.begin() + std::min(std::ssize(by_use), std::ssize(server.shared) - limit + 1);
  std::partial_sort(by_use.begin(), end, by_use.end());
  std::vector<std::uint64_t> numbers;
  for (auto oldest = by_use.begin(); oldest != end; ++oldest) numbers.push_back(oldest->second);
  return numbers;
}

} // namespace

bool names_prepared(const parser::Statement& statement) {
  using enum parser::StatementKind;
  if (is_one_of(statement.kind, Explain, Ddl))
    return statement.opaque_effects && !statement.identifier.empty();
  return is_one_of(statement.kind, Prepare, Execute) ||
         (statement.kind == Deallocate && !statement.all);
}

bool has_own_copy(const ServerStatements& server, const PreparedStatement& statement) {
  const auto there = server.prepared.find(statement.name);
  return there != server.prepared.end() && there->second == statement.generation;
}

void append_renamed(std::string& out, const Batch& batch, const BatchItem& item) {
  const Bytes message = batch.message(item);
  switch (item.naming) {
  case Naming::Shared: return encode_renamed(out, message, item.statement->shared->server_name);
  case Naming::Foreign:
    return encode_renamed(out, message, std::string(kServerNamePrefix).append(item.statement_name));
  default: return wire::encode_close(out, 'S', kNoStatement);
  }
}

void StatementMapper::plan(const Backend& backend, Batch& batch, const RoutePlan& route) {
  may_evict_ = core_.exchange.idle() || !core_.exchange.replies().unsynced();
  last_position_ = 0;
  Planned planned;
  route.any_statement([&](const parser::Statement& statement) {
    if (names_prepared(statement)) planned.named_in_sql[statement.identifier] = true;
    return false;
  });
  LeadingControl control;
  std::size_t after_execute = 0;
  for (std::size_t i = 0; i < batch.items.size(); ++i) {
    BatchItem& item = batch.items[i];
    const bool may_rename = item.names_statement() && !batch.is_oversize(item);
    item.naming = may_rename ? naming(backend, item, route, planned) : Naming::AsSent;
    // As early as possible. But a statement that was first parsed under unknown settings stays
    // behind the statements that may set them.
    const bool stays = batch.changes_reading && item.statement != nullptr &&
                       !item.statement->name.empty() && !item.statement->settings &&
                       !(item.parses() && item.naming == Naming::AsSent);
    item.prepared_at = stays ? after_execute : control.end();
    last_position_ = std::max(last_position_, item.prepared_at);
    if (item.what != Sent::Execute) continue;
    after_execute = i + 1;
    control.on_execute(item, i);
  }
}

Naming StatementMapper::naming(const Backend& backend, const BatchItem& item,
                               const RoutePlan& route, Planned& planned) const {
  using enum Naming;
  if (!client_.shares_statements()) return AsSent;
  const std::string_view name = item.statement_name;
  if (core_.names.is_by_sql(name)) return AsSent;
  if (item.statement == nullptr && name.starts_with(kServerNamePrefix)) return Foreign;
  if (item.shared_number() == 0 || route.shows_prepared) return AsSent;
  // The server must see a duplicate name to reject it.
  if (backend.prepared.contains(name) || item.parsed_twice) return AsSent;
  if (item.what == Sent::Close) return Nothing;
  const bool keeps_name = item.parses()
                              ? (core_.names.find(name) != nullptr && !item.closed_before) ||
                                    planned.named_in_sql.contains(name)
                              : parsed_as_sent_before(item, item.statement);
  return keeps_name ? AsSent : shared_naming(backend, item, planned);
}

// A Parse is left out if the server has the statement and could only answer ParseComplete.
Naming StatementMapper::shared_naming(const Backend& backend, const BatchItem& item,
                                      Planned& planned) const {
  const std::uint64_t number = item.shared_number();
  const bool repeated = std::exchange(planned.shared[number], true);
  if (!item.parses()) return Naming::Shared;
  if (repeated) return Naming::AlreadyThere;
  // The copy may be older than DDL that pgweir has not seen.
  if (item.statement->infers_types) return Naming::Shared;
  const auto there = backend.shared.find(number);
  const bool valid = there == backend.shared.end()
                         ? core_.names.is_shared_pending(number)
                         : !effects_.may_have_changed_catalog() && backend.status != 'E' &&
                               core_.exchange.replies().exchanges() == 0 &&
                               there->second.catalog == client_.catalog_epoch();
  return valid ? Naming::AlreadyThere : Naming::Shared;
}

bool StatementMapper::relies_on_server(const Batch& batch) {
  return batch.any([](const BatchItem& item) {
    return item.naming == Naming::AlreadyThere ||
           (item.naming == Naming::Shared && !item.parses() && !item.follows_parse());
  });
}

void StatementMapper::prepare(Backend& backend, const Batch& batch, std::size_t index,
                              std::string& out) {
  SmallMap<std::uint64_t, bool> shared_done;
  SmallMap<std::string_view, bool> own_done;
  for (const BatchItem& item : batch.items) {
    if (item.prepared_at == index && is_one_of(item.naming, Naming::Shared, Naming::AlreadyThere) &&
        !std::exchange(shared_done[item.shared_number()], true))
      prepare_shared(backend, batch, item, out);
  }
  for (const BatchItem& item : batch.items) {
    if (item.prepared_at == index && item.naming == Naming::AsSent && item.names_statement())
      prepare_own(backend, item, own_done[item.statement_name], out);
  }
}

void StatementMapper::prepare_shared(Backend& backend, const Batch& batch, const BatchItem& item,
                                     std::string& out) {
  const std::uint64_t number = item.shared_number();
  close_unusable(backend, out);
  if (const auto there = backend.shared.find(number); there != backend.shared.end()) {
    there->second.used = ++backend.shared_uses;
    if (!item.parses() || item.naming != Naming::Shared) return;
  } else if (core_.names.is_shared_pending(number)) {
    return;
  }
  // The server may have it even if it is not on record: an error skips a pipelined Close.
  close_shared(backend, number, out);
  // Once is enough, because only replies add to the connection's statements.
  const std::int64_t limit =
      std::exchange(may_evict_, false) ? client_.config().max_prepared_statements : INT64_MAX;
  for (const std::uint64_t evicted : statements_to_evict(backend, batch, limit))
    close_shared(backend, evicted, out);
  if (item.parses()) return;
  client_.traffic.count(shmem::Traffic::ServerParses);
  encode_renamed(out, as_bytes(item.statement->parse_message), item.statement->shared->server_name);
  core_.exchange.injected(Sent::Parse, number);
  core_.names.shared_parse_sent(item.statement, true, client_.catalog_epoch());
}

// The connection has a statement that the session closed on another one.
bool StatementMapper::is_stale(const Backend& backend, const BatchItem& item) const {
  const std::string_view name = item.statement_name;
  if (!backend.prepared.contains(name)) return false;
  if (item.parses()) return !name.empty() && core_.names.find(name) == nullptr;
  return item.statement == nullptr && !core_.names.is_by_sql(name) && !core_.names.is_pending(name);
}

void StatementMapper::prepare_own(Backend& backend, const BatchItem& item, bool& done,
                                  std::string& out) {
  const std::string_view name = item.statement_name;
  if (is_stale(backend, item)) {
    // It stays on record until CloseComplete, because an error may make the server skip this.
    return close_own(name, out);
  }
  // A Parse of a name that exists only on another connection must fail here too (42P05).
  PreparedPtr statement = item.uses_statement() ? item.statement : nullptr;
  if (item.parses_named() && !item.closed_before) statement = core_.names.find(name);
  if (statement == nullptr || statement->parse_message.empty()) return;
  if (has_own_copy(backend, *statement) || done || parsed_as_sent_before(item, statement)) return;
  if (core_.names.find(name) == statement && core_.names.is_pending(name)) return;
  done = true;
  if (!name.empty() && backend.prepared.contains(name)) close_own(name, out);
  client_.traffic.count(shmem::Traffic::ServerParses);
  out += statement->parse_message;
  core_.exchange.injected(Sent::Parse);
  core_.names.parse_sent(statement, true);
}

void StatementMapper::close_own(std::string_view name, std::string& out) {
  wire::encode_close(out, 'S', name);
  core_.exchange.injected(Sent::Close);
  core_.names.close_sent(std::string(name), true);
}

void StatementMapper::close_shared(Backend& backend, std::uint64_t number, std::string& out) {
  wire::encode_close(out, 'S', client_.registry().server_name(number));
  core_.exchange.injected(Sent::Close);
  core_.names.shared_close_sent(number);
  backend.shared.erase(number);
}

void StatementMapper::close_unusable(Backend& backend, std::string& out) {
  for (const std::uint64_t number : backend.unusable) close_shared(backend, number, out);
  backend.unusable.clear();
}

void StatementMapper::hide_foreign(Backend& backend, const Batch& batch, const RoutePlan& route,
                                   std::string& out) {
  if ((backend.shared.empty() && backend.unusable.empty()) || !client_.shares_statements()) return;
  const auto binds_sql = [this](const BatchItem& item) {
    return item.what == Sent::Bind && item.statement == nullptr &&
           core_.names.is_by_sql(item.statement_name);
  };
  const auto lists = [](const RoutePlan::Entry& one) {
    if (one.executed == nullptr) return one.text->prepared != lb::PreparedUse::None;
    return one.text->resolved.shows_session || one.executed->prepared != lb::PreparedUse::None;
  };
  if (!batch.calls_unknown() && !route.shows_prepared && !batch.any(binds_sql) && !route.any(lists))
    return;
  close_unusable(backend, out);
  auto foreign = backend.shared;
  for (const BatchItem& item : batch.items) foreign.erase(item.shared_number());
  for (const auto& [name, statement] : core_.names.known()) {
    if (statement->shared != nullptr) foreign.erase(statement->shared->number);
  }
  for (const auto& entry : foreign) close_shared(backend, entry.first, out);
}

bool StatementMapper::on_error(ServerStatements& server, const Progress& failed,
                               std::string_view sqlstate) {
  if (is_one_of(failed.label, 0U, kForeignStatement)) return false;
  if (failed.of != Sent::Parse && sqlstate == sqlstate::kInvalidSqlStatementName) {
    // Probably DEALLOCATE ALL ran on the connection.
    for (const auto& entry : server.shared) server.unusable.push_back(entry.first);
    server.shared.clear();
    return true;
  }
  // 0A000: the result type of the cached plan has changed.
  if (sqlstate != (failed.of == Sent::Parse ? sqlstate::kDuplicatePreparedStatement
                                            : sqlstate::kFeatureNotSupported))
    return false;
  std::erase(server.unusable, failed.label);
  server.unusable.push_back(failed.label);
  server.shared.erase(failed.label);
  return true;
}

std::string StatementMapper::translate_error(const Batch& batch, Bytes message,
                                             const Progress& failed,
                                             std::string_view sqlstate) const {
  if (failed.label == 0 ||
      !is_one_of(sqlstate, sqlstate::kInvalidSqlStatementName,
                 sqlstate::kDuplicatePreparedStatement, sqlstate::kProtocolViolation))
    return {};
  if (message.size() != std::size_t{1} + ByteReader(message.subspan(1)).u32())
    return {}; // oversize
  if (failed.label == kForeignStatement)
    return rename_in_error(message, "pgweir_pgweir_", kServerNamePrefix);
  const auto item = std::ranges::find_if(batch.items, [&](const BatchItem& one) {
    return one.what == failed.of && one.naming == Naming::Shared &&
           one.shared_number() == failed.label;
  });
  return rename_in_error(message, client_.registry().server_name(failed.label),
                         core_.exchange.retains() && item != batch.items.end()
                             ? item->statement->name
                             : core_.names.name_of_shared(failed.label));
}

} // namespace weir::child
