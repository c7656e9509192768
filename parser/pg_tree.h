// Owns a libpg_query parse result and its unpacked protobuf-c tree; typed views of its messages.
// libpg_query recurses without a stack check: what nests_too_deep() must not be given to it, and
// larger texts need a stack of their own (big_stack.h).
#pragma once

#include <pg_query.h>
#include <pg_query.pb-c.h>

#include <memory_resource>
#include <optional>
#include <string>
#include <string_view>

namespace weir::parser {

using Message = ProtobufCMessage;
using MessageType = ProtobufCMessageDescriptor;

// To be destroyed in the thread that has made it.
class PgTree {
public:
  explicit PgTree(const std::string& text);
  ~PgTree();
  PgTree(const PgTree&) = delete;
  PgTree& operator=(const PgTree&) = delete;

  // Null: it does not parse.
  const PgQuery__ParseResult* get() const { return tree_; }

private:
  void* context_ = nullptr; // a static library's memory context, which holds all below root_
  std::optional<PgQuery__ParseResult> root_;
  std::pmr::monotonic_buffer_resource memory_{8192}; // holds the tree of a shared library
  PgQuery__ParseResult* tree_ = nullptr;
};

// Defined for the messages below only.
template <typename T> struct TypeOf;

#define WEIR_PG_MESSAGE(type, descriptor)                                                          \
  template <> struct TypeOf<PgQuery__##type> {                                                     \
    static constexpr const MessageType* value = &pg_query__##descriptor##__descriptor;             \
  }

WEIR_PG_MESSAGE(AConst, a__const);
WEIR_PG_MESSAGE(AExpr, a__expr);
WEIR_PG_MESSAGE(AIndirection, a__indirection);
WEIR_PG_MESSAGE(AlterDatabaseStmt, alter_database_stmt);
WEIR_PG_MESSAGE(AlterSubscriptionStmt, alter_subscription_stmt);
WEIR_PG_MESSAGE(AlterSystemStmt, alter_system_stmt);
WEIR_PG_MESSAGE(AlterTableStmt, alter_table_stmt);
WEIR_PG_MESSAGE(AlterDomainStmt, alter_domain_stmt);
WEIR_PG_MESSAGE(AlterFunctionStmt, alter_function_stmt);
WEIR_PG_MESSAGE(CallStmt, call_stmt);
WEIR_PG_MESSAGE(CaseExpr, case_expr);
WEIR_PG_MESSAGE(ClosePortalStmt, close_portal_stmt);
WEIR_PG_MESSAGE(ClusterStmt, cluster_stmt);
WEIR_PG_MESSAGE(ColumnRef, column_ref);
WEIR_PG_MESSAGE(CommentStmt, comment_stmt);
WEIR_PG_MESSAGE(CopyStmt, copy_stmt);
WEIR_PG_MESSAGE(CreateFunctionStmt, create_function_stmt);
WEIR_PG_MESSAGE(CreateSeqStmt, create_seq_stmt);
WEIR_PG_MESSAGE(CreateStmt, create_stmt);
WEIR_PG_MESSAGE(CreateSubscriptionStmt, create_subscription_stmt);
WEIR_PG_MESSAGE(CreateTableAsStmt, create_table_as_stmt);
WEIR_PG_MESSAGE(CreateTableSpaceStmt, create_table_space_stmt);
WEIR_PG_MESSAGE(CreatedbStmt, createdb_stmt);
WEIR_PG_MESSAGE(DeallocateStmt, deallocate_stmt);
WEIR_PG_MESSAGE(DeclareCursorStmt, declare_cursor_stmt);
WEIR_PG_MESSAGE(DefElem, def_elem);
WEIR_PG_MESSAGE(DeleteStmt, delete_stmt);
WEIR_PG_MESSAGE(DiscardStmt, discard_stmt);
WEIR_PG_MESSAGE(DoStmt, do_stmt);
WEIR_PG_MESSAGE(CreateSchemaStmt, create_schema_stmt);
WEIR_PG_MESSAGE(DropStmt, drop_stmt);
WEIR_PG_MESSAGE(DropSubscriptionStmt, drop_subscription_stmt);
WEIR_PG_MESSAGE(DropTableSpaceStmt, drop_table_space_stmt);
WEIR_PG_MESSAGE(DropdbStmt, dropdb_stmt);
WEIR_PG_MESSAGE(ExecuteStmt, execute_stmt);
WEIR_PG_MESSAGE(ExplainStmt, explain_stmt);
WEIR_PG_MESSAGE(FetchStmt, fetch_stmt);
WEIR_PG_MESSAGE(FuncCall, func_call);
WEIR_PG_MESSAGE(GrantStmt, grant_stmt);
WEIR_PG_MESSAGE(IndexStmt, index_stmt);
WEIR_PG_MESSAGE(InsertStmt, insert_stmt);
WEIR_PG_MESSAGE(IntoClause, into_clause);
WEIR_PG_MESSAGE(JoinExpr, join_expr);
WEIR_PG_MESSAGE(List, list);
WEIR_PG_MESSAGE(ListenStmt, listen_stmt);
WEIR_PG_MESSAGE(LockStmt, lock_stmt);
WEIR_PG_MESSAGE(LockingClause, locking_clause);
WEIR_PG_MESSAGE(MergeStmt, merge_stmt);
WEIR_PG_MESSAGE(Node, node);
WEIR_PG_MESSAGE(NotifyStmt, notify_stmt);
WEIR_PG_MESSAGE(ParamRef, param_ref);
WEIR_PG_MESSAGE(PrepareStmt, prepare_stmt);
WEIR_PG_MESSAGE(RangeFunction, range_function);
WEIR_PG_MESSAGE(RangeSubselect, range_subselect);
WEIR_PG_MESSAGE(RangeTableSample, range_table_sample);
WEIR_PG_MESSAGE(RangeVar, range_var);
WEIR_PG_MESSAGE(ReindexStmt, reindex_stmt);
WEIR_PG_MESSAGE(RenameStmt, rename_stmt);
WEIR_PG_MESSAGE(ResTarget, res_target);
WEIR_PG_MESSAGE(SelectStmt, select_stmt);
WEIR_PG_MESSAGE(SortBy, sort_by);
WEIR_PG_MESSAGE(SQLValueFunction, sqlvalue_function);
WEIR_PG_MESSAGE(SubLink, sub_link);
WEIR_PG_MESSAGE(TransactionStmt, transaction_stmt);
WEIR_PG_MESSAGE(TruncateStmt, truncate_stmt);
WEIR_PG_MESSAGE(TypeCast, type_cast);
WEIR_PG_MESSAGE(TypeName, type_name);
WEIR_PG_MESSAGE(UnlistenStmt, unlisten_stmt);
WEIR_PG_MESSAGE(UpdateStmt, update_stmt);
WEIR_PG_MESSAGE(VacuumRelation, vacuum_relation);
WEIR_PG_MESSAGE(VacuumStmt, vacuum_stmt);
WEIR_PG_MESSAGE(VariableSetStmt, variable_set_stmt);
WEIR_PG_MESSAGE(VariableShowStmt, variable_show_stmt);
WEIR_PG_MESSAGE(ViewStmt, view_stmt);
WEIR_PG_MESSAGE(WithClause, with_clause);

#undef WEIR_PG_MESSAGE

template <typename T> inline constexpr const MessageType* kType = TypeOf<T>::value;

// MESSAGE as a T; null if it is something else.
template <typename T> const T* as(const Message& message) {
  return message.descriptor == kType<T> ? reinterpret_cast<const T*>(&message) : nullptr;
}

// The message in NODE; null if there is none. Each alternative of a node points to a message.
inline const Message* message_in(const PgQuery__Node* node) {
  return node != nullptr ? reinterpret_cast<const Message*>(node->alias) : nullptr;
}

template <typename T> const T* as(const PgQuery__Node* node) {
  const Message* message = message_in(node);
  return message != nullptr ? as<T>(*message) : nullptr;
}

template <typename... AnyOf> bool is(const Message& message) {
  return ((message.descriptor == kType<AnyOf>) || ...);
}

inline std::string_view name_of(const Message& message) {
  return message.descriptor->short_name;
}

// The text of a string field; empty if it is not set.
inline std::string_view text_of(const char* text) {
  return text != nullptr ? std::string_view(text) : std::string_view();
}

// The text of a String node (names are lists of them); empty if NODE is something else.
inline std::string_view string_of(const PgQuery__Node* node) {
  if (node == nullptr || node->node_case != PG_QUERY__NODE__NODE_STRING) return {};
  return text_of(node->string->sval);
}

// The last part of a qualified name; empty if it has none.
inline std::string_view last_name(std::size_t count, PgQuery__Node* const* parts) {
  return count > 0 ? string_of(parts[count - 1]) : std::string_view();
}

// The function's name; empty if it is qualified by another schema than pg_catalog.
inline std::string_view builtin_name(const PgQuery__FuncCall& call) {
  const bool is_other = call.n_funcname > 1 && string_of(call.funcname[0]) != "pg_catalog";
  return is_other ? std::string_view() : last_name(call.n_funcname, call.funcname);
}

inline bool has_returning(const PgQuery__InsertStmt& insert) {
#if PG_VERSION_NUM >= 180000
  return insert.returning_clause != nullptr;
#else
  return insert.n_returning_list > 0;
#endif
}

} // namespace weir::parser
