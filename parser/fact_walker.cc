#include "parser/fact_walker.h"

#include <algorithm>
#include <span>

#include "parser/classify.h"
#include "parser/ddl_facts.h"
#include "parser/names.h"
#include "parser/routines/dynamic_sql.h"
#include "parser/routines/routine.h"
#include "parser/settings/set_facts.h"
#include "parser/statement_facts.h"
#include "parser/walk.h"

namespace weir::parser {
namespace {

Name qualified(std::size_t count, PgQuery__Node* const* parts) {
  return {std::string(count > 1 ? string_of(parts[count - 2]) : ""),
          std::string(last_name(count, parts))};
}

bool is_clock(PgQuery__SQLValueFunctionOp op) {
  switch (op) {
  case PG_QUERY__SQLVALUE_FUNCTION_OP__SVFOP_CURRENT_DATE:
  case PG_QUERY__SQLVALUE_FUNCTION_OP__SVFOP_CURRENT_TIME:
  case PG_QUERY__SQLVALUE_FUNCTION_OP__SVFOP_CURRENT_TIME_N:
  case PG_QUERY__SQLVALUE_FUNCTION_OP__SVFOP_CURRENT_TIMESTAMP:
  case PG_QUERY__SQLVALUE_FUNCTION_OP__SVFOP_CURRENT_TIMESTAMP_N:
  case PG_QUERY__SQLVALUE_FUNCTION_OP__SVFOP_LOCALTIME:
  case PG_QUERY__SQLVALUE_FUNCTION_OP__SVFOP_LOCALTIME_N:
  case PG_QUERY__SQLVALUE_FUNCTION_OP__SVFOP_LOCALTIMESTAMP:
  case PG_QUERY__SQLVALUE_FUNCTION_OP__SVFOP_LOCALTIMESTAMP_N: return true;
  default: return false;
  }
}

// Only these have literals that are data and nothing else; all others are remembered by their exact
// text. COPY has the name of its file, and TO '' looks like TO STDOUT.
bool literals_are_data(const Statement& statement) {
  switch (statement.kind) {
  case StatementKind::Select:
  case StatementKind::Insert:
  case StatementKind::Update:
  case StatementKind::Delete:
  case StatementKind::Merge:
  case StatementKind::Execute: return true;
  case StatementKind::Explain: return statement.body == StatementKind::Select;
  default: return false;
  }
}

bool is_modification(const Message& message) {
  return is<PgQuery__InsertStmt, PgQuery__UpdateStmt, PgQuery__DeleteStmt, PgQuery__MergeStmt>(
      message);
}

// The WITH clause of MESSAGE, whatever statement that is; null if it has none.
const PgQuery__WithClause* with_clause(const Message& message) {
  for (const ProtobufCFieldDescriptor& field : fields_of(message)) {
    if (field.descriptor == kType<PgQuery__WithClause>)
      return static_cast<const PgQuery__WithClause*>(pointers_in(message, field).front());
  }
  return nullptr;
}

Statement analyze_block(const PgQuery__DoStmt& block) {
  PlpgsqlSource source;
  for (std::size_t i = 0; i < block.n_args; ++i) {
    const auto* option = as<PgQuery__DefElem>(block.args[i]);
    const std::string_view value = string_of(option->arg);
    if (text_of(option->defname) == "as") {
      source.body = value;
    } else if (value != "plpgsql") {
      return unknown_code();
    }
  }
  return analyze_plpgsql(source);
}

// Without an alias, the first function gives its name.
std::string_view alias_of(const PgQuery__RangeFunction& range) {
  if (range.alias != nullptr) return text_of(range.alias->aliasname);
  const auto* first = range.n_functions > 0 ? as<PgQuery__List>(range.functions[0]) : nullptr;
  const auto* call =
      first != nullptr && first->n_items > 0 ? as<PgQuery__FuncCall>(first->items[0]) : nullptr;
  return call != nullptr ? last_name(call->n_funcname, call->funcname) : std::string_view();
}

bool declares_column(const PgQuery__RangeFunction& range, std::string_view name) {
  const auto defines = [name](const PgQuery__Node* node) {
    return node->node_case == PG_QUERY__NODE__NODE_COLUMN_DEF &&
           text_of(node->column_def->colname) == name;
  };
  if (std::ranges::any_of(std::span(range.coldeflist, range.n_coldeflist), defines)) return true;
  return range.alias != nullptr &&
         std::ranges::contains(std::span(range.alias->colnames, range.alias->n_colnames), name,
                               string_of);
}

// What a statement runs that the names in its own tree do not show.
void add_own_code(const Message& message, Statement& out) {
  if (const auto* block = as<PgQuery__DoStmt>(message)) merge_code(analyze_block(*block), out);
  const auto* truncate = as<PgQuery__TruncateStmt>(message);
  if (is<PgQuery__AlterDomainStmt>(message) ||
      (truncate != nullptr && truncate->behavior == PG_QUERY__DROP_BEHAVIOR__DROP_CASCADE))
    out.code.add(Effect::AnyRelation);
  if (out.kind == StatementKind::Load)
    out.code.add(Effect::NeedsPrimary, Effect::ChangesSession, Effect::OutlivesReset,
                 Effect::SetsHiddenState);
  if (out.kind == StatementKind::Set && out.opaque_effects) out.code.add_parameter(out.identifier);
}

} // namespace

void FactWalker::run(const Message& message) {
  read_statement(message, text_, statement_);
  exact_ = !literals_are_data(statement_);
  if (const auto* select = as<PgQuery__SelectStmt>(message))
    plain_set_configs_ = read_set_config(*select, statement_);
  visit(message, false);
  add_possible_calls();
  // pg_dump and drivers take the name from this view, and a probe shows all of its parameters.
  const std::vector<Name>& read = statement_.relations;
  if (read.size() == 1 && read[0].name == "pg_settings" && statement_.functions.size() == 1)
    statement_.code.remove(Effect::SetsUnknownName);
  if (too_deep_) return;
  if (const auto* insert = as<PgQuery__InsertStmt>(message))
    statement_.returning = has_returning(*insert);
  read_ddl(message, statement_);
  add_own_code(message, statement_);
}

void FactWalker::visit(const Message& message, bool target) {
  if (too_deep_) return;
  if (depth_ >= kMaxDepth) {
    too_deep_ = true;
    return;
  }
  ++depth_;
  if (const auto* node = as<PgQuery__Node>(message)) {
    if (const Message* content = message_in(node)) visit(*content, target);
  } else {
    collect(message, target);
    // What FOR UPDATE OF names are aliases.
    if (!is<PgQuery__LockingClause>(message)) visit_children(message);
  }
  --depth_;
}

void FactWalker::visit_children(const Message& message) {
  // A WITH clause names what the rest of its statement may refer to.
  const PgQuery__WithClause* with = with_clause(message);
  const std::size_t scope = ctes_.size();
  if (with != nullptr) visit_with(*with);
  for_each_child(
      message,
      [&](const Message& child) {
        if (with == nullptr || &child != &with->base) visit(child, writes(message, child));
      },
      [&](std::string_view text) { on_text(text); });
  ctes_.resize(scope);
}

void FactWalker::visit_with(const PgQuery__WithClause& with) {
  const auto add_name = [&](const PgQuery__Node* node) {
    if (node == nullptr || node->node_case != PG_QUERY__NODE__NODE_COMMON_TABLE_EXPR) return;
    ctes_.push_back(text_of(node->common_table_expr->ctename));
  };
  const bool recursive = with.recursive != 0;
  if (recursive) std::for_each(with.ctes, with.ctes + with.n_ctes, add_name);
  ++cte_depth_;
  for (std::size_t i = 0; i < with.n_ctes; ++i) {
    if (with.ctes[i] != nullptr) visit(with.ctes[i]->base, false);
    if (!recursive) add_name(with.ctes[i]);
  }
  --cte_depth_;
}

bool FactWalker::writes(const Message& parent, const Message& child) const {
  // REINDEX, CLUSTER, REFRESH: no trigger runs, and what they name may be an index.
  if (statement_.kind == StatementKind::OtherWrite) return false;
  if (is<PgQuery__TruncateStmt, PgQuery__LockStmt>(parent)) return true; // lists of nodes
  if (!is<PgQuery__RangeVar>(child)) return false;
  if (const auto* copy = as<PgQuery__CopyStmt>(parent)) return copy->is_from != 0;
  // What FROM names is wrapped in nodes: a relation that is a field of a statement itself is what
  // that works on.
  return is<PgQuery__IntoClause, PgQuery__VacuumRelation>(parent) ||
         name_of(parent).ends_with("Stmt");
}

void FactWalker::collect(const Message& message, bool target) {
  if (!collect_name(message, target) && !collect_operator(message)) collect_feature(message);
}

bool FactWalker::collect_name(const Message& message, bool target) {
  if (const auto* relation = as<PgQuery__RangeVar>(message)) {
    on_range_var(*relation, target);
  } else if (const auto* call = as<PgQuery__FuncCall>(message)) {
    on_function(*call);
  } else if (const auto* fields = as<PgQuery__AIndirection>(message)) {
    on_fields(*fields);
  } else if (const auto* column = as<PgQuery__ColumnRef>(message)) {
    on_column(*column);
  } else if (const auto* type = as<PgQuery__TypeName>(message)) {
    on_type(*type);
  } else if (const auto* constant = as<PgQuery__AConst>(message)) {
    on_constant(*constant);
  } else if (const auto* sample = as<PgQuery__RangeTableSample>(message)) {
    add_once(statement_.functions, qualified(sample->n_method, sample->method));
  } else {
    return false;
  }
  return true;
}

bool FactWalker::collect_operator(const Message& message) {
  if (const auto* expression = as<PgQuery__AExpr>(message)) {
    on_expression(*expression);
  } else if (const auto* link = as<PgQuery__SubLink>(message)) {
    if (link->n_oper_name > 0) {
      add_once(statement_.operators, qualified(link->n_oper_name, link->oper_name));
    } else if (link->testexpr != nullptr) {
      add_operator("="); // IN
    }
  } else if (const auto* sort = as<PgQuery__SortBy>(message)) {
    if (sort->n_use_op > 0) add_once(statement_.operators, qualified(sort->n_use_op, sort->use_op));
  } else if (const auto* choice = as<PgQuery__CaseExpr>(message)) {
    if (choice->arg != nullptr) add_operator("=");
  } else if (const auto* join = as<PgQuery__JoinExpr>(message)) {
    if (join->n_using_clause > 0 || join->is_natural != 0) add_operator("=");
  } else {
    return false;
  }
  return true;
}

void FactWalker::collect_feature(const Message& message) {
  if (is<PgQuery__LockingClause>(message)) {
    statement_.row_locks = true;
  } else if (is<PgQuery__IntoClause>(message)) {
    statement_.select_into = true;
  } else if (is<PgQuery__RangeSubselect>(message)) {
    has_derived_rows_ = true;
  } else if (const auto* function = as<PgQuery__RangeFunction>(message)) {
    from_functions_.push_back(function);
  } else if (const auto* value = as<PgQuery__SQLValueFunction>(message)) {
    if (is_clock(value->op)) statement_.now_like = true;
  } else if (is_modification(message)) {
    if (cte_depth_ > 0) statement_.modifying_cte = true;
  } else if (const auto* execute = as<PgQuery__ExecuteStmt>(message)) {
    // EXPLAIN EXECUTE, CREATE TABLE AS EXECUTE: what is run the text does not tell.
    if (statement_.kind != StatementKind::Execute) {
      statement_.identifier = text_of(execute->name);
      statement_.opaque_effects = true;
      statement_.code.add(CodeEffects::unknown_sql());
    }
  }
}

void FactWalker::on_range_var(const PgQuery__RangeVar& relation, bool target) {
  Name name{std::string(text_of(relation.schemaname)), std::string(text_of(relation.relname))};
  const bool creates = statement_.kind == StatementKind::Ddl || statement_.select_into;
  if (text_of(relation.relpersistence) == "t" || (creates && contains_temp(name.schema)))
    statement_.creates_temp = true;
  if (!target && name.schema.empty() &&
      std::find(ctes_.begin(), ctes_.end(), name.name) != ctes_.end()) {
    has_derived_rows_ = true;
    return;
  }
  add_once(target ? statement_.written_relations : statement_.relations, std::move(name));
}

void FactWalker::on_function(const PgQuery__FuncCall& call) {
  Name name = qualified(call.n_funcname, call.funcname);
  const bool two_times = name.name == "age" && call.n_args == 2; // no clock is asked
  if (is_now_like(name.name) && !two_times) statement_.now_like = true;
  if (literal_matters(name.name)) exact_ = true;
  if (name.name == "set_config" && std::find(plain_set_configs_.begin(), plain_set_configs_.end(),
                                             &call) == plain_set_configs_.end()) {
    statement_.opaque_effects = true;
    add_set_config_effects(call, statement_.code);
  }
  if (runs_query_text(name.name)) on_query_call(name.name, call);
  const bool reads_replayed_setting = add_setting_read_by(call, statement_.code);
  if (!reads_replayed_setting) add_once(statement_.functions, std::move(name));
}

void FactWalker::on_query_call(std::string_view function, const PgQuery__FuncCall& call) {
  exact_ = statement_.opaque_effects = true;
  // The second argument of crosstab() is a query or a number.
  const std::size_t queries = function.starts_with("crosstab") ? 2 : 1;
  for (std::size_t i = 0; i < std::min(queries, call.n_args); ++i) {
    const auto* constant = as<PgQuery__AConst>(call.args[i]);
    if (constant == nullptr || constant->val_case == PG_QUERY__A__CONST__VAL_SVAL)
      merge_code(analyze_dynamic_sql(evaluate_text(call.args[i])), statement_);
  }
}

void FactWalker::add_field(std::string_view name) {
  if (!name.empty()) add_once(statement_.fields, field_hash(name));
}

void FactWalker::on_column(const PgQuery__ColumnRef& column) {
  if (column.n_fields < 2) return;
  add_field(last_name(column.n_fields, column.fields));
  if (column.n_fields == 2) qualified_columns_.push_back(&column);
}

// The facts of every table name the functions that take any row, such as that of a subquery.
void FactWalker::add_possible_calls() {
  const bool has_table = !statement_.relations.empty() || !statement_.written_relations.empty();
  for (const PgQuery__ColumnRef* column : qualified_columns_) {
    const std::string_view source = string_of(column->fields[0]);
    const std::string_view name = string_of(column->fields[1]);
    const auto is_source = [&](const PgQuery__RangeFunction* function) {
      return source == alias_of(*function) && !declares_column(*function, name);
    };
    const bool may_call =
        (has_derived_rows_ && !has_table) || std::ranges::any_of(from_functions_, is_source);
    if (may_call && !name.empty()) add_once(statement_.possible_calls, Name{{}, std::string(name)});
  }
}

// (5).pg_advisory_lock is a call. No field is named like the functions of sequences and locks.
void FactWalker::on_fields(const PgQuery__AIndirection& fields) {
  for (std::size_t i = 0; i < fields.n_indirection; ++i) {
    const std::string_view name = string_of(fields.indirection[i]);
    add_field(name);
    if (name.empty()) continue;
    const bool is_call = literal_matters(name);
    exact_ |= is_call;
    add_once(is_call ? statement_.functions : statement_.possible_calls,
             Name{{}, std::string(name)});
  }
}

void FactWalker::add_operator(std::string_view name) {
  add_once(statement_.operators, Name{{}, std::string(name)});
}

void FactWalker::on_expression(const PgQuery__AExpr& expression) {
  switch (expression.kind) {
  case PG_QUERY__A__EXPR__KIND__AEXPR_BETWEEN:
  case PG_QUERY__A__EXPR__KIND__AEXPR_BETWEEN_SYM:
    add_operator(">=");
    add_operator("<=");
    return;
  case PG_QUERY__A__EXPR__KIND__AEXPR_NOT_BETWEEN:
  case PG_QUERY__A__EXPR__KIND__AEXPR_NOT_BETWEEN_SYM:
    add_operator("<");
    add_operator(">");
    return;
  default: add_once(statement_.operators, qualified(expression.n_name, expression.name));
  }
}

void FactWalker::on_type(const PgQuery__TypeName& type) {
  Name name = qualified(type.n_names, type.names);
  if (name.name.empty()) return;
  if (is_reg_type(name.name)) exact_ = true;
  add_once(statement_.types, std::move(name));
}

void FactWalker::on_constant(const PgQuery__AConst& constant) {
  if (constant.val_case != PG_QUERY__A__CONST__VAL_SVAL) return;
  if (has_date_word(text_of(constant.sval->sval))) {
    statement_.now_like = true;
    exact_ = true;
    if (statement_.kind == StatementKind::Prepare) statement_.body = StatementKind::Unknown;
  }
}

// Names, literals, bodies of functions: where pg_temp is named does not matter.
void FactWalker::on_text(std::string_view text) {
  if (!contains_temp(text)) return;
  statement_.mentions_temp = true;
  exact_ = true;
  if (statement_.kind == StatementKind::Ddl) statement_.creates_temp = true;
}

} // namespace weir::parser
