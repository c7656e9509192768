#include "parser/statement_facts.h"

#include <algorithm>

#include "common/base/ascii.h"
#include "parser/names.h"
#include "parser/pg_version.h"
#include "parser/settings/set_facts.h"
#include "parser/statement_kind.h"

namespace weir::parser {
namespace {

void read_transaction(const PgQuery__TransactionStmt& transaction, Statement& out) {
  using enum StatementKind;
  out.identifier = text_of(transaction.savepoint_name);
  out.transaction.chain = transaction.chain != 0;
  read_modes(transaction.n_options, transaction.options, out.transaction);
  switch (transaction.kind) {
  case PG_QUERY__TRANSACTION_STMT_KIND__TRANS_STMT_START:
    out.identifier = "start transaction"; // its tag is another one
    [[fallthrough]];
  case PG_QUERY__TRANSACTION_STMT_KIND__TRANS_STMT_BEGIN: out.kind = Begin; break;
  case PG_QUERY__TRANSACTION_STMT_KIND__TRANS_STMT_COMMIT: out.kind = Commit; break;
  case PG_QUERY__TRANSACTION_STMT_KIND__TRANS_STMT_ROLLBACK: out.kind = Rollback; break;
  case PG_QUERY__TRANSACTION_STMT_KIND__TRANS_STMT_SAVEPOINT: out.kind = Savepoint; break;
  case PG_QUERY__TRANSACTION_STMT_KIND__TRANS_STMT_RELEASE: out.kind = Release; break;
  case PG_QUERY__TRANSACTION_STMT_KIND__TRANS_STMT_ROLLBACK_TO: out.kind = RollbackTo; break;
  case PG_QUERY__TRANSACTION_STMT_KIND__TRANS_STMT_COMMIT_PREPARED:
  case PG_QUERY__TRANSACTION_STMT_KIND__TRANS_STMT_ROLLBACK_PREPARED:
    out.no_transaction_block = true;
    [[fallthrough]];
  case PG_QUERY__TRANSACTION_STMT_KIND__TRANS_STMT_PREPARE:
    out.kind = TwoPhase;
    out.identifier = text_of(transaction.gid);
    break;
  default: out.kind = Unknown;
  }
}

bool detaches_concurrently(const PgQuery__AlterTableStmt& alter) {
  return std::any_of(alter.cmds, alter.cmds + alter.n_cmds, [](const PgQuery__Node* node) {
    if (node == nullptr || node->node_case != PG_QUERY__NODE__NODE_ALTER_TABLE_CMD) return false;
    const PgQuery__Node* definition = node->alter_table_cmd->def;
    return definition != nullptr && definition->node_case == PG_QUERY__NODE__NODE_PARTITION_CMD &&
           definition->partition_cmd->concurrent != 0;
  });
}

bool moves_tablespace(const PgQuery__AlterDatabaseStmt& alter) {
  return std::any_of(alter.options, alter.options + alter.n_options, [](const PgQuery__Node* node) {
    const auto* option = as<PgQuery__DefElem>(node);
    return option != nullptr && text_of(option->defname) == "tablespace";
  });
}

// Where it hangs on what the text does not tell, it is taken to be refused: REINDEX and CLUSTER of
// a partitioned table, a subscription with a slot, procedures that end transactions.
bool refuses_block(const Message& statement) {
  if (const auto* vacuum = as<PgQuery__VacuumStmt>(statement)) return vacuum->is_vacuumcmd != 0;
  if (const auto* index = as<PgQuery__IndexStmt>(statement)) return index->concurrent != 0;
  if (const auto* drop = as<PgQuery__DropStmt>(statement)) return drop->concurrent != 0;
  if (const auto* alter = as<PgQuery__AlterTableStmt>(statement))
    return detaches_concurrently(*alter);
  if (const auto* database = as<PgQuery__AlterDatabaseStmt>(statement))
    return moves_tablespace(*database);
  if (const auto* discard = as<PgQuery__DiscardStmt>(statement)) {
    return discard->target == PG_QUERY__DISCARD_MODE__DISCARD_ALL;
  }
  return is<PgQuery__CreatedbStmt, PgQuery__DropdbStmt, PgQuery__CreateTableSpaceStmt,
            PgQuery__DropTableSpaceStmt, PgQuery__AlterSystemStmt, PgQuery__ClusterStmt,
            PgQuery__ReindexStmt, PgQuery__CreateSubscriptionStmt, PgQuery__AlterSubscriptionStmt,
            PgQuery__DropSubscriptionStmt, PgQuery__CallStmt, PgQuery__DoStmt>(statement);
}

void read_discard(const PgQuery__DiscardStmt& discard, Statement& out) {
  switch (discard.target) {
  case PG_QUERY__DISCARD_MODE__DISCARD_PLANS: out.identifier = "plans"; break;
  case PG_QUERY__DISCARD_MODE__DISCARD_SEQUENCES: out.identifier = "sequences"; break;
  case PG_QUERY__DISCARD_MODE__DISCARD_TEMP: out.identifier = "temp"; break;
  default: // what is not known discards all
    out.identifier = "all";
    out.all = true;
  }
}

// CLOSE, DEALLOCATE and UNLISTEN have no name where they mean all.
void read_name_or_all(const char* name, Statement& out) {
  out.identifier = text_of(name);
  out.all = out.identifier.empty();
}

void read_copy(const PgQuery__CopyStmt& copy, Statement& out) {
  const bool reads = copy.query == nullptr || as<PgQuery__SelectStmt>(copy.query) != nullptr;
  const bool to_client =
      copy.is_from == 0 && copy.is_program == 0 && text_of(copy.filename).empty();
  if (reads && to_client) out.kind = StatementKind::CopyOut;
}

StatementKind kind_of(const PgQuery__Node* node) {
  const Message* message = message_in(node);
  return message != nullptr ? statement_kind(name_of(*message)) : StatementKind::Unknown;
}

void read_explain(const PgQuery__ExplainStmt& explain, Statement& out) {
  const auto tells_settings = [](const PgQuery__Node* node) {
    const auto* option = as<PgQuery__DefElem>(node);
    return option != nullptr && lower(text_of(option->defname)) == "settings";
  };
  if (std::none_of(explain.options, explain.options + explain.n_options, tells_settings))
    out.body = kind_of(explain.query);
}

void read_prepare(const PgQuery__PrepareStmt& prepare, std::string_view text, Statement& out) {
  out.identifier = text_of(prepare.name);
  out.argument = text;
  out.body = kind_of(prepare.query);
}

void read_show(const PgQuery__VariableShowStmt& show, Statement& out) {
  out.identifier = lower(text_of(show.name));
  if (is_pool_show(out.identifier)) out.kind = StatementKind::PoolShow;
}

void read_names(const Message& statement, Statement& out) {
  if (const auto* show = as<PgQuery__VariableShowStmt>(statement)) {
    read_show(*show, out);
  } else if (const auto* execute = as<PgQuery__ExecuteStmt>(statement)) {
    out.identifier = text_of(execute->name);
  } else if (const auto* deallocate = as<PgQuery__DeallocateStmt>(statement)) {
    read_name_or_all(deallocate->name, out);
  } else if (const auto* declare = as<PgQuery__DeclareCursorStmt>(statement)) {
    out.identifier = text_of(declare->portalname);
    out.with_hold = (declare->options & kCursorHold) != 0;
  } else if (const auto* fetch = as<PgQuery__FetchStmt>(statement)) {
    out.identifier = text_of(fetch->portalname);
  } else if (const auto* close = as<PgQuery__ClosePortalStmt>(statement)) {
    read_name_or_all(close->portalname, out);
  } else if (const auto* listen = as<PgQuery__ListenStmt>(statement)) {
    out.identifier = text_of(listen->conditionname);
  } else if (const auto* unlisten = as<PgQuery__UnlistenStmt>(statement)) {
    read_name_or_all(unlisten->conditionname, out);
  } else if (const auto* notify = as<PgQuery__NotifyStmt>(statement)) {
    out.identifier = text_of(notify->conditionname);
  } else if (const auto* discard = as<PgQuery__DiscardStmt>(statement)) {
    read_discard(*discard, out);
  }
}

} // namespace

void read_statement(const Message& statement, std::string_view text, Statement& out) {
  out.kind = statement_kind(name_of(statement));
  out.no_transaction_block = refuses_block(statement);
  if (const auto* transaction = as<PgQuery__TransactionStmt>(statement)) {
    read_transaction(*transaction, out);
  } else if (const auto* set = as<PgQuery__VariableSetStmt>(statement)) {
    read_set(*set, text, out);
  } else if (const auto* copy = as<PgQuery__CopyStmt>(statement)) {
    read_copy(*copy, out);
  } else if (const auto* explain = as<PgQuery__ExplainStmt>(statement)) {
    read_explain(*explain, out);
  } else if (const auto* prepare = as<PgQuery__PrepareStmt>(statement)) {
    read_prepare(*prepare, text, out);
  } else {
    read_names(statement, out);
  }
  // They go over the rows of what they name, and run its checks, defaults or triggers.
  if (is<PgQuery__AlterTableStmt, PgQuery__TruncateStmt>(statement))
    out.body = StatementKind::Update;
  if (is<PgQuery__AlterDomainStmt>(statement)) // those of tables that it does not name
    out.opaque_effects = true;
  using enum StatementKind;
  out.opaque_effects |=
      out.kind == Do || out.kind == Call || out.kind == Load || out.kind == Unknown;
}

} // namespace weir::parser
