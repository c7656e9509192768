#include "parser/ddl_facts.h"

#include "parser/walk.h"

namespace weir::parser {
namespace {

using Objects = std::vector<std::string>;

bool is_any_of(const Message& message, std::initializer_list<std::string_view> types) {
  return std::ranges::find(types, name_of(message)) != types.end();
}

// Every part of every name below `message`.
void add_names_in(const Message& message, Objects& out) {
  for_each_child(
      message, [&](const Message& child) { add_names_in(child, out); },
      [&](std::string_view text) { out.emplace_back(text); });
}

bool is_named_object(PgQuery__ObjectType type) {
  switch (type) {
  case PG_QUERY__OBJECT_TYPE__OBJECT_TABLE:
  case PG_QUERY__OBJECT_TYPE__OBJECT_VIEW:
  case PG_QUERY__OBJECT_TYPE__OBJECT_MATVIEW:
  case PG_QUERY__OBJECT_TYPE__OBJECT_INDEX:
  case PG_QUERY__OBJECT_TYPE__OBJECT_SEQUENCE:
  case PG_QUERY__OBJECT_TYPE__OBJECT_TRIGGER:
  case PG_QUERY__OBJECT_TYPE__OBJECT_POLICY:
  case PG_QUERY__OBJECT_TYPE__OBJECT_FUNCTION:
  case PG_QUERY__OBJECT_TYPE__OBJECT_PROCEDURE:
  case PG_QUERY__OBJECT_TYPE__OBJECT_TYPE: return true;
  default: return false;
  }
}

bool affects_only_empty_schemas(const Message& statement) {
  if (const auto* create = as<PgQuery__CreateSchemaStmt>(statement))
    return create->n_schema_elts == 0;
  const auto* drop = as<PgQuery__DropStmt>(statement);
  return drop != nullptr && drop->remove_type == PG_QUERY__OBJECT_TYPE__OBJECT_SCHEMA &&
         drop->behavior != PG_QUERY__DROP_BEHAVIOR__DROP_CASCADE;
}

std::optional<Objects> changed_objects(const Message& statement, const Statement& facts) {
  // Operators can use this one to make pgweir read the catalog again.
  const auto* comment = as<PgQuery__CommentStmt>(statement);
  if (comment != nullptr && comment->objtype == PG_QUERY__OBJECT_TYPE__OBJECT_DATABASE)
    return std::nullopt;
  Objects objects;
  if (is_any_of(statement, {"TruncateStmt", "GrantStmt", "GrantRoleStmt", "CommentStmt",
                            "AlterEnumStmt", "CreateRoleStmt", "CreateStatsStmt"}))
    return objects;
  if (is_any_of(statement,
                {"AlterRoleStmt", "AlterRoleSetStmt", "DropRoleStmt", "CreatedbStmt", "DropdbStmt",
                 "AlterDatabaseStmt", "AlterDatabaseSetStmt", "AlterDefaultPrivilegesStmt"}))
    return objects;
  if (affects_only_empty_schemas(statement) || is_any_of(statement, {"CreateEnumStmt"})) {
    add_names_in(statement, objects);
    return objects;
  }
  // Also the relations that it only refers to: they may get a child or a cascading foreign key.
  for (const auto* names : {&facts.relations, &facts.written_relations}) {
    for (const Name& name : *names) objects.push_back(name.name);
  }
  if (const auto* drop = as<PgQuery__DropStmt>(statement);
      drop && is_named_object(drop->remove_type)) {
    add_names_in(statement, objects);
  } else if (const auto* function = as<PgQuery__CreateFunctionStmt>(statement)) {
    objects.emplace_back(string_of(function->funcname[function->n_funcname - 1]));
    for (const Name& type : facts.types) objects.push_back(type.name); // it may take a table's row
  } else if (const auto* alter = as<PgQuery__AlterFunctionStmt>(statement)) {
    add_names_in(alter->func->base, objects);
  } else if (const auto* rename = as<PgQuery__RenameStmt>(statement); rename && rename->relation) {
    objects.emplace_back(text_of(rename->newname));
  } else if (!is_any_of(statement,
                        {"CreateStmt", "AlterTableStmt", "IndexStmt", "ViewStmt",
                         "CreateTableAsStmt", "SelectStmt", "CreateSeqStmt", "AlterSeqStmt",
                         "CreateTrigStmt", "CreatePolicyStmt", "AlterPolicyStmt", "RuleStmt"})) {
    return std::nullopt;
  }
  return objects;
}

std::string_view template_of(const PgQuery__CreatedbStmt& create) {
  for (std::size_t i = 0; i < create.n_options; ++i) {
    const PgQuery__DefElem* option = option_of(create.options[i]);
    if (option != nullptr && text_of(option->defname) == "template" && option->arg != nullptr)
      return string_of(option->arg);
  }
  return "template1";
}

std::string_view unused_database(const Message& statement, const Statement& facts) {
  if (const auto* drop = as<PgQuery__DropdbStmt>(statement)) return text_of(drop->dbname);
  if (const auto* create = as<PgQuery__CreatedbStmt>(statement)) return template_of(*create);
  if (const auto* alter = as<PgQuery__AlterDatabaseStmt>(statement))
    return facts.no_transaction_block ? text_of(alter->dbname) : ""; // SET TABLESPACE
  const auto* rename = as<PgQuery__RenameStmt>(statement);
  return rename != nullptr && rename->rename_type == PG_QUERY__OBJECT_TYPE__OBJECT_DATABASE
             ? text_of(rename->subname)
             : "";
}

// These forms of ALTER TABLE do not wait for readers.
bool takes_weak_lock(const PgQuery__Node* node) {
  if (node->node_case != PG_QUERY__NODE__NODE_ALTER_TABLE_CMD) return false;
  switch (node->alter_table_cmd->subtype) {
  case PG_QUERY__ALTER_TABLE_TYPE__AT_AttachPartition:
  case PG_QUERY__ALTER_TABLE_TYPE__AT_ClusterOn:
  case PG_QUERY__ALTER_TABLE_TYPE__AT_DisableTrig:
  case PG_QUERY__ALTER_TABLE_TYPE__AT_EnableTrig:
  case PG_QUERY__ALTER_TABLE_TYPE__AT_ResetRelOptions:
  case PG_QUERY__ALTER_TABLE_TYPE__AT_SetRelOptions:
  case PG_QUERY__ALTER_TABLE_TYPE__AT_SetStatistics:
  case PG_QUERY__ALTER_TABLE_TYPE__AT_ValidateConstraint: return true;
  default: return false;
  }
}

} // namespace

bool locks_exclusively(const Message& statement) {
  constexpr int kAccessExclusiveLock = 8;
  if (const auto* lock = as<PgQuery__LockStmt>(statement))
    return lock->mode == kAccessExclusiveLock;
  if (const auto* alter = as<PgQuery__AlterTableStmt>(statement))
    return !std::all_of(alter->cmds, alter->cmds + alter->n_cmds, takes_weak_lock);
  if (const auto* drop = as<PgQuery__DropStmt>(statement))
    return drop->remove_type == PG_QUERY__OBJECT_TYPE__OBJECT_TABLE;
  return is_any_of(statement, {"TruncateStmt", "RenameStmt", "AlterObjectSchemaStmt"});
}

void read_ddl(const Message& statement, Statement& out) {
  out.changed_objects = changed_objects(statement, out);
  if (const std::string_view database = unused_database(statement, out); !database.empty()) {
    out.needs_unused_database = true;
    out.identifier = database;
  }
}

} // namespace weir::parser
