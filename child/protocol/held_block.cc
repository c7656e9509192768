#include "child/protocol/held_block.h"

namespace weir::child {
namespace {

using parser::Statement;
using parser::StatementKind;
using AnswerKind = BlockAnswer::Kind;

BlockAnswer ended(std::string_view tag, bool chain) {
  return {AnswerKind::Complete, tag, chain ? HeldBlock::Held : HeldBlock::None};
}

// SET TRANSACTION with modes; a snapshot, or a mode that is no literal, is the server's to judge.
bool says_modes(const Statement& statement) {
  const parser::TransactionModes& modes = statement.transaction;
  return !statement.opaque_effects &&
         (modes.read_only != parser::Tristate::Unset ||
          modes.deferrable != parser::Tristate::Unset ||
          modes.isolation != parser::TransactionModes::Isolation::Unset);
}

BlockAnswer in_held(const Statement& statement) {
  switch (statement.kind) {
  case StatementKind::Commit: return ended("COMMIT", statement.transaction.chain);
  case StatementKind::Rollback: return ended("ROLLBACK", statement.transaction.chain);
  case StatementKind::Savepoint: return {AnswerKind::Complete, "SAVEPOINT", HeldBlock::Held};
  case StatementKind::SetTransaction:
    if (!says_modes(statement)) return {};
    return {AnswerKind::Complete, "SET", HeldBlock::Held};
  default: return {};
  }
}

BlockAnswer in_aborted(const Statement& statement, bool savepoint_known) {
  switch (statement.kind) {
  case StatementKind::Empty: return {AnswerKind::Empty, {}, HeldBlock::Aborted};
  case StatementKind::Commit:
  case StatementKind::Rollback: return ended("ROLLBACK", statement.transaction.chain);
  case StatementKind::RollbackTo:
    if (savepoint_known) return {AnswerKind::Complete, "ROLLBACK", HeldBlock::Held};
    return {AnswerKind::NoSavepoint, {}, HeldBlock::Aborted};
  default: return {AnswerKind::Refused, {}, HeldBlock::Aborted};
  }
}

} // namespace

bool any_server_accepts(const Statement& statement) {
  const parser::TransactionModes& modes = statement.transaction;
  return !statement.opaque_effects && modes.read_only != parser::Tristate::No &&
         modes.isolation != parser::TransactionModes::Isolation::Serializable;
}

BlockAnswer answer_in_block(HeldBlock block, const Statement& statement, bool may_hold,
                            bool savepoint_known) {
  switch (block) {
  case HeldBlock::None:
    if (statement.kind != StatementKind::Begin || !may_hold) return {};
    return {AnswerKind::Complete, "BEGIN", HeldBlock::Held};
  case HeldBlock::Held: return in_held(statement);
  case HeldBlock::Aborted: return in_aborted(statement, savepoint_known);
  }
  return {};
}

} // namespace weir::child
