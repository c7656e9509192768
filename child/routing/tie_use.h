// How a batch creates and uses the things that tie a transaction to its standby. Pure functions.
#pragma once

#include "child/routing/route_plan.h"
#include "child/state/standby_ties.h"
#include "common/base/error.h"
#include "lb/target.h"

namespace weir::child {

// Uses of cursors and portals that earlier batches opened.
struct CursorUse {
  bool tied = false;  // one that is on the standby
  bool other = false; // any other
};
CursorUse cursors_used(const Batch& batch, const StandbyTies& ties);

// The item executes or describes a portal that an earlier batch bound.
bool continues_portal(const Batch& batch, const BatchItem& item);
// A timestamp such as 'now' means the start of the transaction.
bool binds_date_word(const Batch& batch);
bool uses_transaction_time(const Batch& batch, const RoutePlan& plan);
// A read or a cursor command.
bool is_query(const parser::Statement& statement);
// The batch's first statement is COMMIT or ROLLBACK.
bool begins_with_end(const Batch& batch);
// Outside a transaction, the batch reads a portal in steps as postgres.js and pg-cursor do. These
// clients send no other statement before their Sync.
bool is_driver_cursor(const Batch& batch);

// The error for a batch that must not run in a REPEATABLE READ transaction on a standby, although
// the standby would accept it.
std::optional<Error> objection_of_snapshot(const Batch& batch, const RoutePlan& plan);

// Updates `ties` for a batch that is being sent to `node`.
void record_ties(const Batch& batch, const RoutePlan& plan, const lb::Target& target, int node,
                 bool standby, StandbyTies& ties);

// Like SET, such a SELECT reads no data.
inline bool only_calls_set_config(const parser::Statement& statement) {
  const auto all_are = [](const std::vector<parser::Name>& names, std::string_view name) {
    return std::ranges::all_of(names, [name](auto& one) { return one.name == name; });
  };
  const bool sets = statement.kind == parser::StatementKind::Select && !statement.sets.empty();
  return sets && statement.relations.empty() && all_are(statement.functions, "set_config") &&
         all_are(statement.types, "text");
}

} // namespace weir::child
