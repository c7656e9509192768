#include "child/read/plain_read.h"

#include "child/protocol/statement_registry.h"

namespace weir::child {
namespace {

// Any other reason for the primary may stand for a side effect.
bool suits_standby(const lb::Target& target) {
  return target.scope != lb::Scope::Primary || target.reason == lb::Reason::LoadBalanceOff;
}

bool returns_rows(const Resolution& text) {
  const parser::Statement* only = only_statement(text.facts);
  return only == nullptr || only->kind == parser::StatementKind::Select || only->returning;
}

} // namespace

PlainRead::PlainRead(Batch& batch, const Resolution& text)
    : batch_(&batch), shape_(batch), is_repeatable_(text.plain && suits_standby(*text.plain)),
      has_columns_(returns_rows(text)), code_use_(text.effects.code_use) {}

bool PlainRead::can_run_on(const ServerStatements& server) const {
  if (form() != Form::Prepared) return true;
  const BatchItem& bind = batch_->items.front();
  const auto there = server.shared.find(bind.shared_number());
  if (there == server.shared.end() || !server.unusable.empty()) return false;
  const ResultShape known = bind.statement->shape;
  // The client's first RowDescription must be recorded, which only the normal path does.
  if (known == 0) return !shape_.is_described() || !has_columns_;
  return known == there->second.shape;
}

void PlainRead::append_messages(ServerStatements& server, std::string& out) const {
  Bytes rest = batch_->bytes;
  if (form() == Form::Prepared) {
    const BatchItem& bind = batch_->items.front();
    server.note_use(bind.shared_number());
    encode_renamed(out, batch_->message(bind), bind.statement->shared->server_name);
    rest = rest.subspan(bind.size);
  }
  out.append(as_text(rest));
}

} // namespace weir::child
