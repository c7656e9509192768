// The route step: gathers the facts about a batch and its session for lb::route(), and records the
// target and the node in the attempt.
#pragma once

#include "child/routing/tie_use.h"
#include "child/session/core/session_core.h"
#include "child/session/prepared/client_statements.h"
#include "child/session/routing/causal_reads.h"
#include "child/session/routing/read_balancer.h"
#include "child/session/routing/split_rules.h"
#include "child/session/tracking/listen_state.h"
#include "child/session/tracking/side_effect_tracker.h"
#include "child/session/tracking/write_tracker.h"

namespace weir::child {

class Router {
public:
  Router(SessionCore& core, const ListenState& listen, const SideEffectTracker& effects,
         const WriteTracker& writes, const CausalReads& causal, const ClientStatements& statements,
         ReadBalancer& balancer, SplitRules& split)
      : core_(core), client_(core.client), listen_(listen), effects_(effects), writes_(writes),
        causal_(causal), statements_(statements), balancer_(balancer), split_(split) {}

  // What the transaction's standby and its ties there require before the attempt's target applies.
  struct TieVerdict {
    bool unties = false;      // the batch first ends the transaction, which may therefore move
    bool waits = false;       // a lookup or replay may soon let the standby run the batch
    lb::Placement catch_up{}; // if it waits, the transaction's standby is worth that
    std::optional<Error> error{};
  };
  // A hint or pattern on a BEGIN of the batch applies to its transaction.
  void note_begin(const Batch& batch);
  // Fills the empty plan and sets the attempt's target.
  TieVerdict plan(const Batch& batch, RoutePlan& plan);
  // The next statement sees all that has been committed before it. False too if the transaction has
  // modes or settings that SessionState::block() lacks.
  bool takes_new_snapshot() const;
  // The transaction is on the primary, but would let a read of this batch use a standby.
  bool may_read_aside(const Batch& batch) const;

  using Choice = ReadBalancer::Choice;
  // A node for the attempt's target.
  Choice choose_node();
  // The statement is a BEGIN that can wait for the first statement of its transaction (rule 10).
  bool may_defer(const parser::Statement& begin) const;
  struct Preview {
    lb::RouteItem item;
    lb::SessionRouting session;
    lb::Target target;
    lb::NodeSet lagging;
    int current_node = -1; // of the transaction or the session
  };
  // The decision for `text` in place of the batch. Has no effect on the session.
  Preview preview(const Batch& batch, const Resolution& text, bool primary_pattern) const;

private:
  lb::SessionRouting session_facts(bool reads_aside) const;
  lb::SessionRouting facts_for(const Batch& batch) const;
  lb::RouteItem route_item(RoutePlan::Entry& entry, bool primary_pattern) const;
  lb::Target decide(const Batch& batch, const RoutePlan& plan, std::span<const lb::RouteItem> items,
                    bool all_known);
  lb::Target target_of(const Batch& batch, std::span<const lb::RouteItem> items,
                       bool all_known) const;
  std::optional<lb::Reason> protocol_objection(const Batch& batch, const RoutePlan& plan,
                                               bool may_tie) const;
  parser::TransactionModes default_modes() const;
  bool is_read_only() const;
  bool reads_cursor_on_standby() const;
  bool may_flush_on_standby(const Batch& batch, const RoutePlan& plan) const;
  bool affects_route(const Batch& batch, const BatchItem& item) const;
  bool is_unfinished(const Batch& batch, const RoutePlan& plan) const;
  // In router_ties.cc.
  TieVerdict follow_ties(const Batch& batch, const RoutePlan& plan,
                         std::span<const lb::RouteItem> items);
  TieVerdict read_on_tied_standby(const Batch& batch, const RoutePlan& plan,
                                  std::span<const lb::RouteItem> items, const CursorUse& cursors);
  TieVerdict follow_snapshot(const Batch& batch, const RoutePlan& plan, bool stays);
  std::optional<lb::Reason> objection_of_tied_standby(const Batch& batch, const RoutePlan& plan,
                                                      std::span<const lb::RouteItem> items) const;
  bool starts_on_primary(std::uint64_t opening) const;
  int current_node() const;
  lb::Placement avoid_stale_standbys(const Batch& batch, const RoutePlan& plan);
  bool may_read_early(const Batch& batch, const RoutePlan& plan) const;
  void apply_dry_run();
  lb::Visibility wanted_by(const RoutePlan& plan) const;
  lb::Visibility wanted_by(const RoutePlan::Entry& entry) const;
  bool must_move(const lb::Target& target, const lb::NodeSet& behind) const;

  SessionCore& core_;
  const ClientContext& client_;
  const ListenState& listen_;
  const SideEffectTracker& effects_;
  const WriteTracker& writes_;
  const CausalReads& causal_;
  const ClientStatements& statements_;
  ReadBalancer& balancer_;
  SplitRules& split_;
};

} // namespace weir::child
