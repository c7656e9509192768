#include "child/session/prepared/client_statements.h"

#include "child/protocol/small_map.h"
#include "child/session/prepared/bound_values.h"
#include "child/state/parse_settings.h"
#include "common/base/byte_reader.h"

namespace weir::child {
namespace {

using parser::Statement;
using parser::StatementKind;

bool is_zero(Bytes bytes, std::size_t from, std::size_t count) {
  for (std::size_t i = from; i < from + count; ++i) {
    if (i >= bytes.size() || bytes[i] != std::byte{0}) return false;
  }
  return true;
}

// Bind, perhaps Describe, Execute of all rows, and Sync.
bool runs_unnamed_portal(std::span<const BatchItem> items, Bytes bytes) {
  const auto is = [&](std::size_t index, Sent what, std::size_t zeros_at, std::size_t zeros) {
    return items[index].what == what && is_zero(bytes, items[index].offset + 5 + zeros_at, zeros);
  };
  const bool fits = items.size() == 3 || (items.size() == 4 && is(1, Sent::DescribePortal, 1, 1));
  return fits && is(0, Sent::Bind, 0, 1) && is(items.size() - 2, Sent::Execute, 0, 5) &&
         items.back().what == Sent::Sync;
}

bool changes_session(const Statement& statement) {
  if (statement.kind == StatementKind::Prepare) return false; // what it names does not run yet
  return statement.opaque_effects || !statement.sets.empty() ||
         statement.kind == StatementKind::Discard;
}

bool may_share(const PreparedStatement& statement) {
  return statement.settings && !names_a_moment(statement.text());
}

// A portal keeps its statement alive. The facts of an oversize one may still change.
std::size_t portal_memory(std::string_view name, const PreparedStatement& statement) {
  if (name.empty()) return 0;
  return name.size() + (statement.parse_message.empty() ? Batch::kLimit : statement.memory());
}

// A named statement that is not kept pins its session. That is better than reaching the limit,
// which disconnects the client.
bool has_room_for_oversize(std::size_t memory, const config::Config& config) {
  constexpr std::size_t kWithoutLimit = 256U << 20U;
  const auto limit = static_cast<std::size_t>(config.max_client_state_size);
  return memory <= (limit == 0 ? kWithoutLimit : limit / 2);
}

void read_names(const Batch& batch, BatchItem& item) {
  if (item.parses()) item.name = item.statement_name = item.statement->name;
  if (is_one_of(item.what, Sent::Parse, Sent::Sync)) return;
  if (batch.is_oversize(item)) {
    item.name = batch.oversize_portal;
    item.statement_name = batch.oversize_statement;
    return;
  }
  ByteReader body(
      batch.body(item).subspan(is_one_of(item.what, Sent::Bind, Sent::Execute) ? 0 : 1));
  item.name = body.cstring();
  if (item.of_statement) item.statement_name = item.name;
  if (item.what == Sent::Bind) item.statement_name = body.cstring();
  if (item.what == Sent::Execute) item.limited = body.i32() > 0;
}

// `previous` is the last message before `item` that names the same statement, or null.
void follow(const BatchItem* previous, BatchItem& item) {
  if (previous == nullptr) return;
  item.last_parse = previous->parses() ? previous : previous->last_parse;
  item.closed_before = previous->closed_before || previous->closes_statement();
  item.parsed_twice = item.last_parse != nullptr && (item.parses() || previous->parsed_twice);
}

PreparedPtr find_statement(const StatementNames& names, const BatchItem* previous,
                           const BatchItem& item) {
  if (previous == nullptr) return names.find_parsed(item.statement_name);
  return previous->closes_statement() ? nullptr : previous->statement;
}

bool has_bound_sets(const BatchItem& item) {
  const Statement* only =
      item.statement != nullptr ? only_statement(item.statement->facts) : nullptr;
  return only != nullptr && !only->bound_sets.empty();
}

} // namespace

void ClientStatements::parse(Batch& batch) {
  if (batch.kind == Batch::Kind::Simple) {
    BatchItem& item = batch.items.front();
    item.facts = batch.complete() ? core_.parsing.parse(batch.query(item))
                                  : client_.services.resolver.unclassified();
    batch.pattern = client_.keeps_on_primary(batch.query(item));
    return;
  }
  // Settings that a statement changes matter only to the messages after its Execute.
  const BatchItem* examined = batch.items.data();
  bool executed = false;
  for (BatchItem& item : batch.items) {
    for (; executed && item.what != Sent::Sync && !batch.changes_reading && examined != &item;
         ++examined)
      batch.changes_reading = may_change_reading(batch, *examined);
    executed = item.what == Sent::Execute;
    if (item.parses()) item.statement = from_parse(batch, item, batch.changes_reading);
  }
}

bool ClientStatements::may_change_reading(const Batch& batch, const BatchItem& item) const {
  PreparedPtr statement = item.statement;
  if (item.what == Sent::Bind) {
    ByteReader body(batch.body(item));
    body.cstring();
    if (const std::string_view name = body.cstring(); !name.empty() || item.offset == 0)
      statement = core_.names.find(name);
  }
  return statement != nullptr &&
         (statement->facts == nullptr ||
          may_change_parse_settings(statement->facts->facts, core_.state.has_local()));
}

std::shared_ptr<PreparedStatement> ClientStatements::create(std::string_view name) {
  auto statement = std::make_shared<PreparedStatement>();
  statement->name = name;
  statement->generation = ++generation_;
  statement->under = conditions();
  return statement;
}

void ClientStatements::match_patterns_again() const {
  for (const auto& [name, statement] : core_.names.known()) {
    const std::string_view sql = statement->by_sql ? statement->prepare_text : statement->text();
    if (!sql.empty() && sql.size() < Batch::kLimit)
      statement->primary_pattern = client_.keeps_on_primary(sql);
  }
}

void ClientStatements::classify(PreparedStatement& statement) const {
  statement.facts = core_.parsing.parse(statement.text());
  statement.infers_types = may_infer_types(as_bytes(statement.parse_message));
  statement.primary_pattern = client_.keeps_on_primary(statement.text());
  if (!statement.name.empty() && client_.shares_statements()) statement.shared = share(statement);
}

PreparedPtr ClientStatements::from_parse(const Batch& batch, const BatchItem& item,
                                         bool settings_changed) {
  if (batch.is_oversize(item)) {
    auto statement = create(batch.oversize_statement);
    statement->facts = client_.services.resolver.unclassified();
    statement->primary_pattern = true;
    const std::size_t memory = core_.names.memory() + batch.oversize;
    if (!statement->name.empty() && client_.shares_connections() &&
        has_room_for_oversize(memory, client_.config())) {
      statement->parse_message.reserve(batch.oversize); // BatchSender fills it
      statement->settings = parse_settings(settings_changed);
      unread_settings_ |= effects_.pins().has(Pin::Code) && core_.transaction.status() == 'T';
    }
    return statement;
  }
  const Bytes message = batch.message(item);
  if (last_unnamed_ != nullptr && last_unnamed_version_ == core_.parsing.version() &&
      last_unnamed_->parse_message == as_text(message)) {
    last_unnamed_->shape = 0; // the client has not described this Parse
    return last_unnamed_;
  }
  auto statement = create(ByteReader(batch.body(item)).cstring());
  statement->parse_message = as_text(message);
  if (!statement->name.empty()) {
    statement->settings = parse_settings(settings_changed);
    unread_settings_ |= effects_.pins().has(Pin::Code) && core_.transaction.status() == 'T';
    classify(*statement);
    return statement;
  }
  classify(*statement);
  last_unnamed_version_ = core_.parsing.version();
  return last_unnamed_ = std::move(statement);
}

std::optional<std::string> ClientStatements::parse_settings(bool changed_in_batch) const {
  const bool are_known = !changed_in_batch && !effects_.pins().has(Pin::Temporary, Pin::Code) &&
                         !core_.exchange.may_change_settings();
  return are_known ? settings_for_parse(core_.state) : std::nullopt;
}

SharedStatementPtr ClientStatements::share(const PreparedStatement& statement) const {
  const Bytes message = as_bytes(statement.parse_message);
  if (!may_share(statement)) return client_.registry().alone(message);
  return client_.registry().intern(message, *statement.settings);
}

// `bind` is the batch's latest Bind of that portal, or null.
void ClientStatements::resolve_portal(const BatchItem* bind, BatchItem& item) const {
  const auto open = bind == nullptr ? portals_.find(item.name) : portals_.end();
  const bool is_open = open != portals_.end();
  item.statement = is_open ? open->second.statement : bind != nullptr ? bind->statement : nullptr;
  item.fetches_more = is_open && open->second.has_run;
}

void ClientStatements::resolve(Batch& batch, bool names_only) const {
  if (!batch.extended()) return;
  SmallMap<std::string_view, const BatchItem*> latest; // by statement name
  SmallMap<std::string_view, const BatchItem*> binds;  // by portal name
  for (BatchItem& item : batch.items) {
    read_names(batch, item);
    if (item.what == Sent::Bind) binds[item.name] = &item;
    if (item.names_statement()) {
      const BatchItem* previous = std::exchange(latest[item.statement_name], &item);
      follow(previous, item);
      if (!names_only && !item.parses())
        item.statement = find_statement(core_.names, previous, item);
    } else if (!names_only && is_one_of(item.what, Sent::Execute, Sent::DescribePortal)) {
      resolve_portal(binds[item.name], item);
    }
    item.facts = has_bound_sets(item)
                     ? facts_with_values(client_.services.resolver, batch, item, binds[item.name])
                     : nullptr;
  }
  for (BatchItem& item : batch.items) {
    if (!item.statement_name.empty()) item.parsed_twice = latest[item.statement_name]->parsed_twice;
  }
}

const FactsPtr* ClientStatements::resolve_whole(Batch& batch) const {
  if (!batch.complete() || batch.pattern) return nullptr;
  BatchItem& first = batch.items.front();
  if (!batch.extended()) return first.facts != nullptr ? &first.facts : nullptr;
  const std::span<BatchItem> run = std::span(batch.items).subspan(first.parses() ? 1 : 0);
  if (!runs_unnamed_portal(run, batch.bytes)) return nullptr;
  const std::string_view name = ByteReader(batch.body(run.front()).subspan(1)).cstring();
  // Either the unnamed statement of this batch, or a named one from an earlier batch.
  if (first.parses() != name.empty()) return nullptr;
  if (!first.parses()) first.statement = core_.names.find_parsed(name);
  const PreparedPtr& statement = first.statement;
  if (statement == nullptr || statement->primary_pattern ||
      statement->name.empty() != first.parses())
    return nullptr;
  run[run.size() - 2].statement = statement; // the Execute, for statistics and the log
  return &statement->facts;
}

const FactsPtr* ClientStatements::resolve_single(Batch& batch) const {
  const FactsPtr* facts = resolve_whole(batch);
  if (facts == nullptr || !batch.extended()) return facts;
  const BatchItem& first = batch.items.front();
  const bool is_shared = first.statement->shared != nullptr && client_.shares_statements();
  return first.parses() || is_shared ? facts : nullptr;
}

bool ClientStatements::is_current(const PreparedStatement& statement) const {
  return !(statement.by_sql ? statement.prepare_text : statement.parse_message).empty() &&
         !statement.under.local && statement.under == conditions();
}

bool ClientStatements::names_sql_statement(const Batch& batch) const {
  return batch.extended() && batch.any([this](const BatchItem& item) {
    return item.what != Sent::Close && !item.statement_name.empty() &&
           core_.names.is_by_sql(item.statement_name);
  });
}

bool ClientStatements::parses_existing_name(const Batch& batch) const {
  return batch.any([&](const BatchItem& item) {
    return item.parses_named() && core_.names.find(item.name) != nullptr && !item.closed_before;
  });
}

void ClientStatements::update_portals(const BatchItem& item) {
  if (item.limited) { // any other Execute leaves nothing to fetch
    if (const auto it = portals_.find(item.name); it != portals_.end()) it->second.has_run = true;
  }
  if (item.what != Sent::Bind && (item.what != Sent::Close || item.of_statement)) return;
  if (const auto it = portals_.find(item.name); it != portals_.end()) {
    portal_memory_ -= portal_memory(item.name, *it->second.statement);
    portals_.erase(it);
  }
  if (item.statement == nullptr) return;
  portal_memory_ += portal_memory(item.name, *item.statement);
  portals_.emplace(std::string(item.name), Portal{item.statement});
}

// PgBouncer counts only the named statements that it tracks.
void ClientStatements::count(shmem::Traffic kind, const BatchItem& item) {
  const config::Config& config = client_.config();
  if (!client_.modes().pgbouncer.counts_only_tracked_statements ||
      (item.statement != nullptr && !item.statement->name.empty() &&
       config.max_prepared_statements > 0))
    client_.traffic.count(kind);
}

void ClientStatements::on_sent(const BatchItem& item, bool is_transient) {
  if (!is_transient) update_portals(item);
  switch (item.what) {
  case Sent::Parse:
    count(shmem::Traffic::ClientParses, item);
    if (item.naming == Naming::AsSent && item.parses_named() && !item.closed_before &&
        client_.services.runtime.pgbouncer_log() &&
        core_.names.find(item.statement_name) != nullptr)
      client_.write_log(log::Level::Error, "prepared statement '{}' was already prepared",
                        item.statement_name);
    if (item.naming != Naming::AlreadyThere) count(shmem::Traffic::ServerParses, item);
    if (item.naming == Naming::AsSent) return core_.names.parse_sent(item.statement, false);
    return core_.names.shared_parse_sent(item.statement, false, client_.catalog_epoch());
  case Sent::Close:
    if (item.naming == Naming::Nothing)
      return core_.names.renamed_close_sent(std::string(item.name));
    return item.of_statement ? core_.names.close_sent(std::string(item.name), false)
                             : core_.names.unrelated_sent();
  case Sent::Bind: return count(shmem::Traffic::Binds, item);
  case Sent::Query: return core_.names.forget_unnamed();
  default: return;
  }
}

void ClientStatements::on_local(const BatchItem& item) {
  update_portals(item);
  if (item.parses()) core_.names.define(item.statement);
  if (item.closes_statement()) core_.names.forget(item.name);
  if (item.what == Sent::Query) core_.names.forget_unnamed();
}

PreparedPtr ClientStatements::state_parameter_types(const PreparedPtr& statement, Bytes body) {
  if (!statement->infers_types || core_.names.find(statement->name) != statement) return statement;
  const bool is_repeated = statement == last_unnamed_ && last_typed_ != nullptr &&
                           last_typed_->generation == statement->generation &&
                           last_typed_->parse_message.ends_with(as_text(body));
  if (is_repeated) {
    core_.names.define(last_typed_);
    return last_typed_;
  }
  auto typed = std::make_shared<PreparedStatement>(*statement);
  typed->parse_message = with_parameter_types(as_bytes(statement->parse_message), body);
  typed->infers_types = false;
  if (typed->name.empty()) last_typed_ = typed;
  // A statement that no other client can have keeps its copies: they have these types.
  if (statement->shared != nullptr && may_share(*typed)) typed->shared = share(*typed);
  core_.names.define(typed);
  return typed;
}

void ClientStatements::on_completed(ServerStatements& server, const Exchange::Completion& done) {
  using enum StatementKind;
  const Statement& statement = *done.statement;
  if (statement.kind == Prepare) {
    on_prepare(server, statement, done.running.front().facts->facts);
  } else if (statement.all && is_one_of(statement.kind, Discard, Deallocate)) {
    core_.names.forget_all();
    erase_if(server.prepared, [](const auto& entry) { return !entry.first.empty(); });
    server.shapes.clear();
    server.shared.clear();
    server.unusable.clear();
  } else if (statement.kind == Deallocate) {
    core_.names.forget(statement.identifier);
    server.forget_own(statement.identifier);
  } else if (statement.transaction.chain && done.running[0].query &&
             core_.exchange.replies().exchanges() == 1 && !core_.exchange.replies().unsynced()) {
    on_transaction_end(); // ReadyForQuery will not show it
  }
}

void ClientStatements::on_prepare(ServerStatements& server, const Statement& prepare,
                                  const parser::StatementFacts& text) {
  auto statement = create(prepare.identifier);
  const std::string& sql = prepare.argument;
  statement->by_sql = true;
  // A hint before PREPARE is not part of its text. Without facts, EXECUTE stays on the primary.
  if (!sql.empty() && text.hint.kind == parser::Hint::Kind::None)
    statement->facts = core_.parsing.parse(sql);
  statement->primary_pattern = client_.keeps_on_primary(sql);
  if (std::ranges::none_of(text.statements, changes_session) && !names_a_moment(sql))
    statement->prepare_text = sql;
  if (!effects_.pins().has(Pin::Code)) statement->settings = settings_for_parse(core_.state);
  unread_settings_ |= !statement->settings;
  server.prepared.insert_or_assign(statement->name, statement->generation);
  core_.names.define(std::move(statement));
}

// StatementSetup holds later copies to these columns.
void ClientStatements::on_query_columns(Bytes body) {
  if (core_.exchange.running().empty()) return;
  const Statement* only = only_statement(core_.exchange.running().front().facts);
  if (only == nullptr || only->kind != StatementKind::Execute) return;
  const PreparedPtr statement = core_.names.find(only->identifier);
  if (statement == nullptr || !statement->by_sql || statement->shape != 0) return;
  // A copy is described with the original settings, and client_encoding changes the names.
  if (statement->settings == settings_for_parse(core_.state)) statement->shape = shape_of(body);
}

void ClientStatements::on_settings_read(const std::optional<std::string>& settings) {
  unread_settings_ = false;
  for (const auto& [name, statement] : core_.names.known()) {
    if (name.empty() || statement->settings) continue;
    auto known = std::make_shared<PreparedStatement>(*statement);
    known->settings = settings;
    core_.names.define(std::move(known)); // replaces in place
  }
}

void ClientStatements::on_probed(ServerStatements& server, const std::vector<std::string>& found) {
  const std::set<std::string_view> present(found.begin(), found.end());
  erase_if(server.prepared, [&](const auto& entry) {
    const bool gone = core_.names.is_by_sql(entry.first) && !present.contains(entry.first);
    if (gone) core_.names.forget(entry.first);
    return gone;
  });
  for (const std::string& name : found) {
    if (server.prepared.contains(name)) continue;
    auto statement = create(name); // code has prepared it, so its text is unknown
    statement->by_sql = true;
    server.prepared.emplace(name, statement->generation);
    core_.names.define(std::move(statement));
  }
}

bool ClientStatements::can_save() const {
  for (const auto& [name, statement] : core_.names.known()) {
    // restore() cannot classify an oversize one, which would then count as unknown code.
    const std::size_t size = statement->parse_message.size();
    if (size == 0 || size > Batch::kLimit) return false;
  }
  return core_.names.nothing_pending();
}

void ClientStatements::save(SessionSnapshot& snapshot) const {
  for (const auto& [name, one] : core_.names.known())
    snapshot.statements.push_back({name, one->parse_message, one->under, one->generation,
                                   one->settings, one->shape, one->by_sql, one->prepare_text,
                                   one->by_sql && one->facts != nullptr});
  snapshot.generation = generation_;
}

void ClientStatements::restore(SessionSnapshot& snapshot) {
  for (SessionSnapshot::Statement& saved : snapshot.statements) {
    auto statement = create(saved.name);
    statement->parse_message = std::move(saved.parse_message);
    statement->settings = std::move(saved.settings);
    statement->under = saved.under;
    statement->generation = saved.generation;
    statement->shape = saved.shape;
    statement->by_sql = saved.by_sql;
    statement->prepare_text = std::move(saved.prepare_text);
    const std::size_t size = statement->parse_message.size();
    if (saved.by_sql) {
      const std::string& sql = statement->prepare_text;
      if (saved.has_facts && !sql.empty()) statement->facts = core_.parsing.parse(sql);
      statement->primary_pattern = client_.keeps_on_primary(sql);
    } else if (size == 0 || size > Batch::kLimit) {
      statement->facts = client_.services.resolver.unclassified();
      statement->primary_pattern = true;
    } else {
      classify(*statement);
    }
    core_.names.define(std::move(statement));
  }
  generation_ = snapshot.generation;
}

} // namespace weir::child
