// Runs CatalogWatch's checks on the session's connection, just before a batch. If a definition has
// changed, the batch is routed again without the outdated facts.
//
// The periodic check runs between transactions. A strict read also verifies its own objects on its
// standby, unless they were verified at the standby's current WAL position. For reads of plain
// tables, the rate of those checks is limited. That check usually travels with the read, as a
// statement that fails on a change, so that the server skips the read.
#pragma once

#include <cstdint>

#include "child/backend/backend.h"
#include "child/protocol/batch.h"
#include "child/routing/catalog_watch.h"
#include "child/routing/route_plan.h"
#include "child/session/core/session_core.h"
#include "child/session/tracking/state_sync.h"

namespace weir::child {

class DefinitionCheck {
public:
  DefinitionCheck(SessionCore& core, StateSync& sync)
      : core_(core), client_(core.client), sync_(sync) {}

  // If null, go on, unless the attempt now has another node. A plain read has an empty plan.
  SetupQueryPtr next_query(Backend& backend, const Batch& batch, const RoutePlan& plan);
  // Call when the batch is the connection's next message. Adds what next_query() has left to it.
  void add_guard(Backend& backend, const Batch& batch, const RoutePlan& plan);
  // Whether the batch, which is the connection's next message, can get a guard.
  bool can_guard(const Backend& backend, const Batch& batch) const;
  // The current batch gets no guard.
  void forgo_guard() { needs_round_trip_ = true; }
  // False if a read of this text can do without next_query().
  bool may_be_due(const Backend& backend, const FactsPtr& facts) const;
  void next_batch() {
    verified_on_ = 0;
    needs_round_trip_ = false;
  }

private:
  bool checks_periodically() const;
  SetupQueryPtr periodic_check(Backend& backend, CatalogWatch::Server server);
  std::uint64_t position_of(const Backend& backend) const;
  bool is_strict_read(const Backend& backend) const;
  CatalogWatch::Check take_strict_check(const Backend& backend, const Batch& batch,
                                        const RoutePlan& plan);
  SetupQueryPtr run(Backend& backend, CatalogWatch::Check check);
  void on_failure(const Backend& backend, const CatalogWatch::Check& check,
                  const InternalResult& result);
  void fall_back(const Backend& backend, const CatalogWatch::Check& check);
  std::string login_key() const;

  SessionCore& core_;
  const ClientContext& client_;
  StateSync& sync_;
  // Of the current batch.
  std::uint64_t verified_on_ = 0; // the connection's serial
  bool was_early_ = false;        // when it was verified
  bool needs_round_trip_ = false;
};

} // namespace weir::child
