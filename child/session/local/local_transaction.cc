#include "child/session/local/local_transaction.h"

#include "child/protocol/held_block.h"
#include "common/base/ascii.h"
#include "common/base/sqlstate.h"
#include "common/wire/encode.h"
#include "common/wire/frontend.h"

namespace weir::child {
namespace {

using AnswerKind = BlockAnswer::Kind;

bool begins_with_rollback(const Batch& batch) {
  for (const BatchItem& item : batch.items) {
    const FactsPtr& facts = item.statement != nullptr ? item.statement->facts : item.facts;
    if (item.what == Sent::Close || facts == nullptr || facts->facts.statements.empty()) continue;
    const parser::Statement& first = facts->facts.statements.front();
    return first.kind == parser::StatementKind::Rollback && !first.transaction.chain;
  }
  return false;
}

// The end of the transaction may change what the client was told.
bool end_changes_settings(const SessionCore& core) {
  const SessionState& state = core.state;
  return state.has_local() ||
         (!core.transaction.idle() && state.version() != state.block_version());
}

// Only a server reports a byte that its encoding lacks, or a name that is cut. pgbench waits for
// the pool at its prepared BEGIN without blocking, and would block all its clients at a later
// Parse.
bool is_better_on_server(const Batch& batch) {
  constexpr std::size_t kLongestName = 63;
  return batch.any([&batch](const BatchItem& item) {
    const parser::Statement* only = item.executes() ? only_statement(item.text_facts()) : nullptr;
    if (only == nullptr) return false;
    const bool is_prepared = item.statement != nullptr;
    if (is_prepared && is_begin(*only) && !item.statement->name.empty()) return true;
    return only->identifier.size() >= kLongestName ||
           !is_ascii(is_prepared ? item.statement->text() : batch.query(item));
  });
}

} // namespace

// The replies so far. They take effect only if the whole batch can be answered.
struct LocalTransaction::Draft {
  std::string& out;
  HeldBlock block = HeldBlock::None;
  bool failed = false;
  bool bound = false;
  bool made_savepoint = false;
  boost::container::small_vector<std::pair<const parser::Statement*, std::string_view>, 4>
      completed{};
};

std::optional<Error> LocalTransaction::fatal_loss(const Batch& batch) const {
  const Error* loss = core_.transaction.unreported();
  if (loss == nullptr || begins_with_rollback(batch)) return std::nullopt;
  const bool uses_savepoint = batch.any_executed([](const parser::Statement& one) {
    using enum parser::StatementKind;
    return is_one_of(one.kind, Savepoint, Release, RollbackTo);
  });
  if (!uses_savepoint) return std::nullopt;
  return make_fatal(sqlstate::kConnectionFailure, loss->message, loss->detail, loss->hint);
}

// A server could answer as well, and nothing depends on a choice between servers.
bool LocalTransaction::only_saves_time() const {
  return !client_.has_other_nodes() && !client_.standby_only && !core_.transaction.lost() &&
         !sync_.defers_begin();
}

LocalReply LocalTransaction::execute(const Batch& batch, std::string& out) {
  if (only_saves_time() && is_better_on_server(batch)) return LocalReply::NeedsServer;
  if (end_changes_settings(core_)) core_.parameters.invalidate();
  Draft draft{out, core_.transaction.deferred() ? HeldBlock::Held : HeldBlock::None};
  if (core_.transaction.lost()) draft.block = HeldBlock::Aborted;
  std::size_t answered = 0;
  for (const BatchItem& item : batch.items) {
    if (!(batch.extended() ? add_message(batch, item, draft) : add_statement(item.facts, draft)))
      return core_.transaction.lost() ? end_lost(batch, out) : LocalReply::NeedsServer;
    if (draft.failed) break;
    ++answered;
  }
  for (const BatchItem& item : std::span(batch.items).first(answered)) {
    if (item.what != Sent::Bind) statements_.on_local(item);
  }
  if (draft.failed) statements_.on_local_error(batch.items[answered]);
  apply(draft);
  return draft.failed ? LocalReply::Failed : LocalReply::Done;
}

void LocalTransaction::apply(const Draft& draft) {
  if (draft.completed.empty() && !draft.failed)
    return; // the status stays until the client has an error

  for (const auto& [statement, tag] : draft.completed) {
    core_.state.on_completed(*statement, tag);
    core_.transaction.on_completed(*statement);
    core_.timers.on_completed(*statement);
    if (client_.config().log_statement)
      client_.write_log(log::Level::Log, "statement: {} (no server needed)", tag);
  }
  const char open = draft.failed || draft.block == HeldBlock::Aborted ? 'E' : 'T';
  core_.transaction.on_local_ready(draft.block == HeldBlock::None ? 'I' : open, draft.failed);
  if (core_.transaction.idle()) effects_.on_settings_changed();
}

// The batch ends the lost transaction and continues with statements that need a server.
LocalReply LocalTransaction::end_lost(const Batch& batch, std::string& out) {
  core_.transaction.fail();
  if (begins_with_rollback(batch)) return LocalReply::NeedsServer; // see ConnectionSetup
  // The client may not know yet that its COMMIT cannot succeed.
  out.clear();
  wire::encode_error(out,
                     make_error(sqlstate::kSerializationFailure,
                                "the transaction has failed, and its server connection is gone", {},
                                "Run ROLLBACK, then retry the transaction."));
  core_.transaction.take_unreported();
  return LocalReply::Failed;
}

// The client's first error says that its transaction was lost.
void LocalTransaction::add_error(const Error& error, Draft& draft) {
  const std::unique_ptr<Error> loss = core_.transaction.take_unreported();
  wire::encode_error(draft.out, loss != nullptr ? *loss : error);
  draft.failed = true;
}

bool LocalTransaction::add_message(const Batch& batch, const BatchItem& item, Draft& draft) {
  const bool aborted = draft.block == HeldBlock::Aborted;
  const parser::Statement* statement = only_statement(item.text_facts());
  if (!is_one_of(item.what, Sent::Sync, Sent::Close) &&
      (statement == nullptr || batch.is_oversize(item) ||
       !is_one_of(answer_in_block(draft.block, *statement, true, true).kind, AnswerKind::Complete,
                  AnswerKind::Empty))) {
    if (aborted) add_error(in_failed_transaction(), draft);
    return aborted;
  }
  if (item.what == Sent::Execute)
    return std::exchange(draft.bound, false) && add_statement(item.text_facts(), draft);
  encode_empty_reply(draft.out, item.what);
  // The server has to judge anything unusual.
  if (item.parses())
    return wire::parse_parse(batch.body(item))->type_count() == 0 &&
           (item.name.empty() || (!item.parsed_twice && core_.names.find(item.name) == nullptr));
  if (item.what == Sent::Bind)
    return draft.bound = item.name.empty() && !batch.leaves_portal() &&
                         wire::parse_bind(batch.body(item))->value_count == 0;
  return aborted || !item.closes_statement();
}

bool LocalTransaction::add_statement(const FactsPtr& facts, Draft& draft) {
  static const parser::Statement kUnknown;
  const parser::Statement& first =
      facts != nullptr && !facts->facts.statements.empty() ? facts->facts.statements[0] : kUnknown;
  const bool single = only_statement(facts) != nullptr;
  if (!single && draft.block != HeldBlock::Aborted) return false;
  // A server rejects most changes of the transaction's modes after a savepoint.
  const bool sets_modes =
      first.kind == parser::StatementKind::SetTransaction && draft.block == HeldBlock::Held;
  if (sets_modes && (draft.made_savepoint || core_.state.has_savepoints())) return false;
  // The only server may be a standby.
  if (sets_modes && !client_.has_other_nodes() && !any_server_accepts(first)) return false;
  draft.made_savepoint |= first.kind == parser::StatementKind::Savepoint;
  const bool defers =
      is_begin(first) && ((sync_.defers_begin() && client_.pool_mode != PoolMode::Statement) ||
                          router_.may_defer(first));
  const BlockAnswer answer =
      answer_in_block(draft.block, first, defers, core_.state.has_savepoint(first.identifier));
  draft.block = answer.after;
  switch (answer.kind) {
  case AnswerKind::Server: return false;
  case AnswerKind::Empty: wire::encode_empty_query_response(draft.out); return true;
  case AnswerKind::Refused: add_error(in_failed_transaction(), draft); return true;
  case AnswerKind::NoSavepoint:
    add_error(make_error(sqlstate::kInvalidSavepoint,
                         fmt::format("savepoint \"{}\" does not exist", first.identifier)),
              draft);
    return true;
  case AnswerKind::Complete: break;
  }
  const std::string_view tag =
      is_begin(first) && !first.identifier.empty() ? "START TRANSACTION" : answer.tag;
  draft.completed.emplace_back(&first, tag);
  // The tag ROLLBACK alone could be overlooked by a client that has seen no error.
  if (const auto loss = core_.transaction.take_unreported();
      loss != nullptr && first.kind == parser::StatementKind::Commit) {
    add_error(*loss, draft);
  } else {
    wire::encode_command_complete(draft.out, tag);
  }
  return single;
}

} // namespace weir::child
