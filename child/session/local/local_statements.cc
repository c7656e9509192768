#include "child/session/local/local_statements.h"

#include "child/routing/known_settings.h"
#include "common/base/ascii.h"
#include "common/wire/encode.h"
#include "common/wire/frontend.h"

namespace weir::child {
namespace {

using parser::StatementKind;

// Whether the server accepts it does not depend on the session or the connection.
bool is_plain_parameter(std::string_view name) {
  return !is_identity(name) &&
         !is_one_of(name, "session_characteristics", "seed", "temp_buffers") &&
         !name.starts_with("transaction_") && !name.starts_with("pgweir.");
}

bool may_be_local(const parser::Statement& statement) {
  using enum StatementKind;
  return is_one_of(statement.kind, Set, Deallocate) ||
         (is_one_of(statement.kind, CloseCursor, Unlisten) && statement.all);
}

bool executes(const Batch& batch) {
  return batch.any([](const BatchItem& item) { return item.executes(); });
}

} // namespace

// The one statement that the batch parses, describes or runs once. Null if the server has to judge
// anything else.
const parser::Statement* LocalStatements::sole_statement(const Batch& batch) const {
  const FactsPtr& facts = batch.items.front().text_facts();
  const parser::Statement* statement = only_statement(facts);
  if (statement == nullptr || !may_be_local(*statement)) return nullptr;
  if (!batch.complete() || batch.pattern || facts->facts.hint.kind != parser::Hint::Kind::None)
    return nullptr;
  if (!batch.extended()) return statement;
  if (batch.leaves_portal() || statements_.names_sql_statement(batch)) return nullptr;
  int binds = 0;
  int executions = 0;
  const auto is_usual = [&](const BatchItem& item) {
    if (item.what == Sent::Sync) return true;
    if (item.statement == nullptr || item.text_facts() != facts || item.statement->primary_pattern)
      return false;
    switch (item.what) {
    case Sent::Parse:
      return &item == batch.items.data() &&
             wire::parse_parse(batch.body(item))->type_count() == 0 &&
             (item.name.empty() || core_.names.find(item.name) == nullptr);
    case Sent::Bind:
      return ++binds == 1 && item.name.empty() &&
             wire::parse_bind(batch.body(item))->value_count == 0;
    case Sent::Execute: return binds == 1 && ++executions == 1;
    case Sent::DescribePortal: return binds == 1;
    default: return item.what == Sent::DescribeStatement;
    }
  };
  return std::ranges::all_of(batch.items, is_usual) ? statement : nullptr;
}

LocalReply LocalStatements::execute(const Batch& batch, std::string& out) {
  learning_.key.clear();
  const parser::Statement* statement = batch.items.empty() ? nullptr : sole_statement(batch);
  if (statement == nullptr) return LocalReply::NeedsServer;
  if (statement->kind == StatementKind::Set) return set(batch, *statement, out);
  if (!executes(batch)) return LocalReply::NeedsServer;
  if (statement->kind != StatementKind::Deallocate) {
    if (!has_nothing_to_clear()) return LocalReply::NeedsServer;
    answer(batch, statement->kind == StatementKind::Unlisten ? "UNLISTEN" : "CLOSE CURSOR ALL",
           out);
    return LocalReply::Done;
  }
  if (!may_deallocate(*statement)) return LocalReply::NeedsServer;
  deallocated_ = statement->identifier;
  answer(batch, statement->all ? "DEALLOCATE ALL" : "DEALLOCATE", out);
  statement->all ? core_.names.forget_all() : core_.names.forget(deallocated_);
  return LocalReply::Done;
}

bool LocalStatements::may_deallocate(const parser::Statement& statement) const {
  if (core_.transaction.status() == 'E' || core_.transaction.lost()) return false;
  // Code may have deallocated it already.
  if (effects_.pins().has(Pin::Code, Pin::Prepared)) return false;
  if (core_.connections.find([this](Backend& one) { return core_.connections.is_busy(one); }) !=
      nullptr)
    return false;
  if (statement.all) return client_.has_other_nodes() && has_nothing_to_deallocate();
  const bool saves_a_trip = client_.shares_statements() || client_.has_other_nodes();
  return saves_a_trip && core_.names.find_parsed(statement.identifier) != nullptr;
}

// Shared statements stay on the servers for other clients in any case.
bool LocalStatements::has_nothing_to_deallocate() const {
  const auto has_named = [](const Backend& backend) {
    return backend.prepared.size() > (backend.prepared.contains(std::string_view()) ? 1U : 0U);
  };
  return !effects_.used_sql_prepare() && !effects_.awaits_catalog() &&
         core_.connections.find(has_named) == nullptr;
}

// Only at the start of a transaction, where the statement would otherwise choose its server.
bool LocalStatements::has_nothing_to_clear() const {
  return core_.transaction.deferred() && effects_.idle() && !effects_.uses_shared_listen();
}

SetupQueryPtr LocalStatements::next_close() {
  Backend* backend = deallocated_.empty() ? nullptr : core_.connections.find([this](Backend& one) {
    return one.prepared.contains(deallocated_);
  });
  if (backend == nullptr) {
    deallocated_.clear();
    return nullptr;
  }
  backend->forget_own(deallocated_);
  std::string messages;
  wire::encode_close(messages, 'S', deallocated_);
  return setup_named(*backend, std::move(messages));
}

bool LocalStatements::may_set(const parser::Statement& statement) const {
  constexpr std::size_t kMaxBytes = 256;
  const bool between_requests =
      core_.transaction.idle() && core_.connections.empty() && effects_.idle();
  // After SET ROLE the privileges are not those of the user who was seen to succeed.
  const bool as_logged_in = !core_.state.literal("role") && !core_.state.has_set("role") &&
                            !core_.state.has_set("session_authorization");
  if (!client_.shares_connections() || !client_.has_other_nodes() || !between_requests ||
      !as_logged_in)
    return false;
  if (statement.sets.size() != 1 || statement.opaque_effects || statement.mentions_temp)
    return false;
  const parser::SetChange& change = statement.sets.front();
  const bool sets_value = change.scope == parser::SetScope::Session &&
                          change.action == parser::SetAction::Value && !change.to_default;
  return sets_value && is_plain_parameter(change.parameter) && change.replay.size() <= kMaxBytes &&
         is_ascii(change.replay);
}

LocalReply LocalStatements::set(const Batch& batch, const parser::Statement& statement,
                                std::string& out) {
  if (!may_set(statement)) return LocalReply::NeedsServer;
  const parser::SetChange& change = statement.sets.front();
  // DateStyle has two halves, and a SET may keep one of them.
  const std::string_view earlier =
      change.parameter == "datestyle" ? core_.parameters.value("DateStyle") : std::string_view();
  std::string key = client_.catalog();
  for (const std::string_view part :
       {std::string_view(client_.identity.key.user), earlier, std::string_view(change.replay)})
    (key += '\0') += part;
  const std::uint64_t epoch = client_.catalog_epoch() + client_.services.logins.changes();
  const KnownSettings::Outcome* known = client_.services.known_settings.find(key, epoch);
  if (known == nullptr) {
    if (executes(batch)) learning_ = {std::move(key), change, epoch};
    return LocalReply::NeedsServer;
  }
  if (executes(batch)) {
    core_.connections.custom_settings().add({.set = parser::setting_bit(change.parameter)});
    core_.state.on_completed(statement, "SET");
    core_.transaction.on_local_ready('I', false);
  }
  const bool changed = executes(batch) && !known->reported.empty() &&
                       core_.parameters.record(known->reported, known->value);
  answer(batch, "SET", out);
  if (changed) wire::encode_parameter_status(out, known->reported, known->value);
  effects_.on_settings_changed();
  return LocalReply::Done;
}

void LocalStatements::answer(const Batch& batch, std::string_view tag, std::string& out) {
  if (executes(batch) && client_.config().log_statement)
    client_.write_log(log::Level::Log, "statement: {} (no server needed)", tag);
  for (const BatchItem& item : batch.items) {
    encode_empty_reply(out, item.what, tag);
    if (item.what != Sent::Bind) statements_.on_local(item);
  }
}

void LocalStatements::learn(const Backend& backend, bool failed) {
  const Learning learning = std::exchange(learning_, {});
  // The batch may have been refused or canceled, and this exchange is then a later one.
  const bool accepted =
      !failed && core_.transaction.idle() && core_.state.ends_with(learning.change.replay);
  if (!accepted || !client_.is_writable(backend)) return;
  KnownSettings::Outcome outcome{learning.epoch};
  for (const auto& [name, value] : backend.parameters) {
    if (lower(name) == learning.change.parameter) outcome = {learning.epoch, name, value};
  }
  client_.services.known_settings.add(learning.key, std::move(outcome));
}

} // namespace weir::child
