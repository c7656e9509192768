// Keeps currval() and lastval() from returning another client's value on a shared connection.
// Backend::drawn_by names the session that may have called nextval() there.
#pragma once

#include "child/routing/route_plan.h"
#include "child/session/client_context.h"
#include "child/state/transaction.h"

namespace weir::child {

class SequenceTracker {
public:
  SequenceTracker(const ClientContext& client, const Transaction& transaction)
      : client_(client), transaction_(transaction) {}

  // The connection needs DISCARD SEQUENCES before the batch.
  bool must_discard(const Backend& backend, const Batch& batch, const RoutePlan& plan) const {
    return backend.drawn_by != 0 && backend.drawn_by != client_.number &&
           client_.shares_connections() && client_.is_writable(backend) &&
           needs_own_values(batch, plan);
  }
  // A session that has called currval() or lastval() keeps the connection that has its values.
  bool pins(const Backend& backend) const {
    return reads_values_ && backend.drawn_by == client_.number;
  }
  bool reads_values() const { return reads_values_; }
  bool idle() const { return !reads_values_ && !tentative_; }

  void on_exchange_start(const Backend& backend) {
    at_start_ = tentative_.value_or(backend.drawn_by);
  }
  // `lookups`: catalog lookups for the session's statements are outstanding.
  void on_sent(Backend& backend, const Batch& batch, const RoutePlan& plan, bool lookups);
  // The server rejected the exchange before it ran.
  void on_rejected(Backend& backend, bool lookups);
  // Whether one of the objects being looked up calls nextval().
  void set_confirmed(bool confirmed) { confirmed_ = confirmed; }
  void on_lookups_done(Backend* primary);
  void reset(bool reads_values = false) {
    reads_values_ = reads_values;
    tentative_.reset();
  }

private:
  static lb::SequenceUse use(const Batch& batch, const RoutePlan& plan);
  bool needs_own_values(const Batch& batch, const RoutePlan& plan) const;

  const ClientContext& client_;
  const Transaction& transaction_;
  std::optional<std::uint64_t> tentative_; // drawn_by to restore unless a lookup confirms
  std::uint64_t at_start_ = 0;
  bool confirmed_ = false;
  bool reads_values_ = false;
};

} // namespace weir::child
