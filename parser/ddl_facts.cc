#include "parser/ddl_facts.h"

#include <algorithm>

#include "parser/names.h"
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

// A function with such an argument can be called as t.f, for every table.
bool accepts_any_row(const Name& type) {
  return type.name == "record" || type.name.starts_with("any");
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
    if (std::ranges::any_of(facts.types, accepts_any_row)) return std::nullopt;
    objects.emplace_back(last_name(function->n_funcname, function->funcname));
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
    const auto* option = as<PgQuery__DefElem>(create.options[i]);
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

// A relation that is temporary by its own words, whatever the search path is.
bool is_temp(const PgQuery__RangeVar* relation) {
  return relation != nullptr &&
         (text_of(relation->relpersistence) == "t" || contains_temp(text_of(relation->schemaname)));
}

// The one relation that STATEMENT makes; null if it makes another thing, or more than that.
const PgQuery__RangeVar* relation_made(const Message& statement) {
  const PgQuery__IntoClause* into = nullptr;
  // A child or a partition makes its parent's rows temporary in part.
  if (const auto* table = as<PgQuery__CreateStmt>(statement))
    return table->n_inh_relations == 0 ? table->relation : nullptr;
  if (const auto* view = as<PgQuery__ViewStmt>(statement)) return view->view;
  if (const auto* sequence = as<PgQuery__CreateSeqStmt>(statement)) return sequence->sequence;
  if (const auto* table = as<PgQuery__CreateTableAsStmt>(statement)) into = table->into;
  if (const auto* select = as<PgQuery__SelectStmt>(statement)) into = select->into_clause;
  return into != nullptr ? into->rel : nullptr;
}

// A view of a temporary table becomes temporary by itself; other kinds are what they say.
bool cannot_touch_temp(const Message& statement) {
  return is<PgQuery__CreateStmt, PgQuery__CreateTableAsStmt, PgQuery__CreateSeqStmt,
            PgQuery__SelectStmt, PgQuery__DropStmt, PgQuery__IndexStmt, PgQuery__TruncateStmt,
            PgQuery__CommentStmt, PgQuery__GrantStmt>(statement);
}

bool drops_unqualified_relations(const Message& statement) {
  const auto* drop = as<PgQuery__DropStmt>(statement);
  const auto is_unqualified = [](const PgQuery__Node* name) {
    return name->node_case == PG_QUERY__NODE__NODE_LIST && name->list->n_items == 1;
  };
  if (drop == nullptr || drop->behavior == PG_QUERY__DROP_BEHAVIOR__DROP_CASCADE) return false;
  const bool drops_relations = drop->remove_type == PG_QUERY__OBJECT_TYPE__OBJECT_TABLE ||
                               drop->remove_type == PG_QUERY__OBJECT_TYPE__OBJECT_VIEW ||
                               drop->remove_type == PG_QUERY__OBJECT_TYPE__OBJECT_SEQUENCE;
  return drops_relations &&
         std::all_of(drop->objects, drop->objects + drop->n_objects, is_unqualified);
}

bool drops_on_commit(const Message& statement) {
  constexpr auto kDrop = PG_QUERY__ON_COMMIT_ACTION__ONCOMMIT_DROP;
  if (const auto* table = as<PgQuery__CreateStmt>(statement)) return table->oncommit == kDrop;
  const auto* table = as<PgQuery__CreateTableAsStmt>(statement);
  return table != nullptr && table->into != nullptr && table->into->on_commit == kDrop;
}

TempUse temp_use(const Message& statement, const Statement& facts) {
  if (is_temp(relation_made(statement)))
    return facts.written_relations.size() == 1 ? TempUse::Names : TempUse::Unclear;
  if (facts.creates_temp && !is<PgQuery__DropStmt>(statement)) return TempUse::Unclear;
  if (drops_unqualified_relations(statement)) return TempUse::Drops;
  if (const auto* index = as<PgQuery__IndexStmt>(statement);
      index != nullptr && text_of(index->relation->schemaname).empty())
    return TempUse::Indexes;
  return cannot_touch_temp(statement) ? TempUse::None : TempUse::Unclear;
}

} // namespace

void read_ddl(const Message& statement, Statement& out) {
  out.temp_use = temp_use(statement, out);
  out.on_commit_drop = drops_on_commit(statement);
  if (out.kind != StatementKind::Ddl && !out.select_into) return;
  out.changed_objects = changed_objects(statement, out);
  if (is_any_of(statement, {"CreateTrigStmt", "RuleStmt", "CreatePolicyStmt"}))
    out.code.add(Effect::AttachesCode);
  if (const std::string_view database = unused_database(statement, out); !database.empty()) {
    out.needs_unused_database = true;
    out.identifier = database;
  }
}

} // namespace weir::parser
