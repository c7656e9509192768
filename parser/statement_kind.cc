#include "parser/statement_kind.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace weir::parser {
namespace {

// Sorted by name. Ddl is what may change the catalogue. Most of it needs no row: see below.
constexpr std::pair<std::string_view, StatementKind> kKinds[] = {
    {"AlterSystemStmt", StatementKind::OtherWrite},
    {"CallStmt", StatementKind::Call},
    {"CheckPointStmt", StatementKind::OtherWrite},
    {"ClosePortalStmt", StatementKind::CloseCursor},
    {"ClusterStmt", StatementKind::OtherWrite},
    {"CommentStmt", StatementKind::Ddl},
    {"CompositeTypeStmt", StatementKind::Ddl},
    {"ConstraintsSetStmt", StatementKind::OtherWrite},
    {"CopyStmt", StatementKind::CopyOther},
    {"DeallocateStmt", StatementKind::Deallocate},
    {"DeclareCursorStmt", StatementKind::DeclareCursor},
    {"DefineStmt", StatementKind::Ddl},
    {"DeleteStmt", StatementKind::Delete},
    {"DiscardStmt", StatementKind::Discard},
    {"DoStmt", StatementKind::Do},
    {"ExecuteStmt", StatementKind::Execute},
    {"ExplainStmt", StatementKind::Explain},
    {"FetchStmt", StatementKind::Fetch},
    {"GrantRoleStmt", StatementKind::Ddl},
    {"GrantStmt", StatementKind::Ddl},
    {"ImportForeignSchemaStmt", StatementKind::Ddl},
    {"IndexStmt", StatementKind::Ddl},
    {"InsertStmt", StatementKind::Insert},
    {"ListenStmt", StatementKind::Listen},
    {"LoadStmt", StatementKind::Load},
    {"LockStmt", StatementKind::Lock},
    {"MergeStmt", StatementKind::Merge},
    {"NotifyStmt", StatementKind::Notify},
    {"PrepareStmt", StatementKind::Prepare},
    {"ReassignOwnedStmt", StatementKind::Ddl},
    {"RefreshMatViewStmt", StatementKind::OtherWrite},
    {"ReindexStmt", StatementKind::OtherWrite},
    {"RenameStmt", StatementKind::Ddl},
    {"ReplicaIdentityStmt", StatementKind::Ddl},
    {"RuleStmt", StatementKind::Ddl},
    {"SecLabelStmt", StatementKind::Ddl},
    {"SelectStmt", StatementKind::Select},
    {"SetOperationStmt", StatementKind::Ddl},
    {"TruncateStmt", StatementKind::Ddl},
    {"UnlistenStmt", StatementKind::Unlisten},
    {"UpdateStmt", StatementKind::Update},
    {"VacuumStmt", StatementKind::Vacuum},
    {"VariableSetStmt", StatementKind::Set},
    {"VariableShowStmt", StatementKind::Show},
    {"ViewStmt", StatementKind::Ddl},
};

} // namespace

StatementKind statement_kind(std::string_view node) {
  const auto* it =
      std::lower_bound(std::begin(kKinds), std::end(kKinds), node,
                       [](const auto& row, std::string_view name) { return row.first < name; });
  if (it != std::end(kKinds) && it->first == node) return it->second;
  const bool is_ddl =
      node.starts_with("Alter") || node.starts_with("Create") || node.starts_with("Drop");
  return is_ddl ? StatementKind::Ddl : StatementKind::Unknown;
}

} // namespace weir::parser
