#include "child/session/relay/early_end.h"

#include <algorithm>

#include "child/protocol/local_replies.h"
#include "common/wire/frontend.h"

namespace weir::child {
namespace {

const parser::Statement* plain_end(const BatchItem& item) {
  using enum parser::StatementKind;
  const parser::Statement* only = only_statement(item.text_facts());
  return only != nullptr && is_one_of(only->kind, Commit, Rollback) && !only->transaction.chain
             ? only
             : nullptr;
}

// The server has to judge anything unusual.
bool cannot_fail(const Batch& batch, const BatchItem& item) {
  if (item.what == Sent::Sync) return true;
  if (plain_end(item) == nullptr || batch.is_oversize(item) || !item.name.empty()) return false;
  if (item.parses()) return wire::parse_parse(batch.body(item))->type_count() == 0;
  if (item.what != Sent::Bind) return item.executes() || item.what == Sent::DescribePortal;
  const auto bind = wire::parse_bind(batch.body(item));
  // JDBC sends no parameter formats, and other drivers one for all.
  const bool has_usual_formats =
      bind && bind->rest[0] == std::byte{0} && bind->rest[1] <= std::byte{1};
  return has_usual_formats && bind->value_count == 0;
}

} // namespace

std::string_view known_end_tag(const SessionCore& core, const Backend& backend,
                               const Batch& batch) {
  const Transaction& transaction = core.transaction;
  if (!transaction.on_standby() || core.anchor() == nullptr) return {};
  const bool has_only_read = transaction.can_move() && !transaction.ties().any() &&
                             backend.node() == transaction.node() && backend.status == 'T' &&
                             !core.client.is_writable(backend);
  // The end of the transaction would report the former value.
  if (!has_only_read || core.parameters.has_changed_in_transaction()) return {};

  const auto is_usual = [&](const BatchItem& item) { return cannot_fail(batch, item); };
  if (!batch.complete() || !core.exchange.at_sync_point() ||
      !std::ranges::all_of(batch.items, is_usual))
    return {};
  // Only the Sync may follow the statement, because its portal ends with it.
  const auto end = std::ranges::find_if(batch.items, &BatchItem::executes);
  if (batch.items.end() - end != (batch.extended() ? 2 : 1)) return {};
  return plain_end(*end)->kind == parser::StatementKind::Commit ? "COMMIT" : "ROLLBACK";
}

void answer_end_early(const SessionCore& core, Backend& backend, std::string_view tag) {
  std::string reply;
  int statements = 0;
  core.exchange.replies().each_queued([&](Sent message) {
    // A Query behind added messages may get a Sync too.
    const bool follows_added = message == Sent::Query && !reply.empty();
    statements +=
        (is_one_of(message, Sent::Query, Sent::Execute) ? 1 : 0) + (follows_added ? 1 : 0);
    encode_empty_reply(reply, message, tag);
  });
  if (statements != 1) return;
  wire::encode_ready_for_query(reply, 'I');
  backend.anticipate(as_bytes(reply));
}

} // namespace weir::child
