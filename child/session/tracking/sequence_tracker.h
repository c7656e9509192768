// Keeps currval() and lastval() from returning another client's value on a shared connection.
// Backend::drawn_by names the session that may have called nextval() there.
#pragma once

#include "child/routing/route_plan.h"
#include "child/session/core/client_context.h"
#include "child/state/carried_effects.h"
#include "child/state/transaction.h"

namespace weir::child {

class SequenceTracker {
public:
  SequenceTracker(const ClientContext& client, const Transaction& transaction)
      : client_(client), transaction_(transaction) {}
  ~SequenceTracker() { end_hold(); }
  SequenceTracker(const SequenceTracker&) = delete;
  SequenceTracker& operator=(const SequenceTracker&) = delete;

  // The connection needs DISCARD SEQUENCES before the batch.
  bool must_discard(const Backend& backend, const Batch& batch, const RoutePlan& plan) const {
    return backend.drawn_by != 0 && !has_own_values(backend) && client_.shares_connections() &&
           client_.is_writable(backend) && needs_own_values(batch, plan);
  }
  // A session that has called currval() or lastval() keeps the connection that has its values,
  // until other clients need it. So does, briefly, one that is expected to call them.
  bool pins(const Backend& backend) const {
    return (awaits_read() || (reads_values_ && !gave_way_)) && has_own_values(backend);
  }
  bool awaits_read() const { return hold_.count() > 0; }
  bool idle() const { return !reads_values_ && !tentative_ && !awaits_read(); }
  // Starts and ends the time for which a read is awaited.
  void between_transactions(const Backend* primary) {
    if (awaits_read()) update_hold(primary);
  }
  // The session has had long enough to send its call, if other clients wait for the connection.
  bool read_is_overdue() const {
    constexpr Milliseconds kPatience{200};
    return awaits_read() && hold_until_ != Monotonic{} &&
           client_.now() >= hold_until_ - hold_ + kPatience;
  }
  void end_hold();
  void give_way() { gave_way_ = true; }

  void on_exchange_start(const Backend& backend) {
    at_start_ = tentative_.value_or(backend.drawn_by);
    if (!tentative_) connection_at_start_ = connection_;
  }
  // `lookups`: catalog lookups for the session's statements are outstanding.
  void on_sent(Backend& backend, const Batch& batch, const RoutePlan& plan, bool lookups);
  // The server rejected the exchange before it ran.
  void on_rejected(Backend& backend, bool lookups);
  // Whether one of the objects being looked up calls nextval().
  void set_confirmed(bool confirmed) { confirmed_ = confirmed; }
  void on_lookups_done(Backend* primary);
  void reset() {
    reads_values_ = false;
    tentative_.reset();
    hold_ = {};
  }

  void save(SessionSnapshot& snapshot) const {
    snapshot.asks_sequences = reads_values_;
    snapshot.nextval_connection = connection_;
    snapshot.unread_tables = unread_tables_;
  }
  void restore(const SessionSnapshot& snapshot) {
    reads_values_ = snapshot.asks_sequences;
    connection_ = snapshot.nextval_connection;
    unread_tables_ = snapshot.unread_tables;
  }
  // The hold begins again, because the client could not send its call during the upgrade.
  void save(CarriedEffects& carried) const {
    carried.nextval_table = table_;
    carried.nextval_hold = hold_;
    carried.nextval_gave_way = gave_way_;
  }
  void restore(const CarriedEffects& carried) {
    table_ = carried.nextval_table;
    hold_ = carried.nextval_hold;
    gave_way_ = carried.nextval_gave_way;
  }

private:
  // What a batch inserts into, and how long its connection should then be kept.
  struct Expectation {
    std::uint64_t table = 0;
    Milliseconds hold{0};
  };

  // The session's values on any other connection are older than its latest ones.
  bool has_own_values(const Backend& backend) const {
    return backend.drawn_by == client_.number && backend.serial == connection_;
  }
  Expectation expectation(const RoutePlan& plan) const;
  void update_hold(const Backend* primary);
  static lb::SequenceUse use(const Batch& batch, const RoutePlan& plan);
  bool needs_own_values(const Batch& batch, const RoutePlan& plan) const;

  const ClientContext& client_;
  const Transaction& transaction_;
  std::optional<std::uint64_t> tentative_; // drawn_by to restore unless a lookup confirms
  std::uint64_t at_start_ = 0;
  std::uint64_t connection_ = 0;          // serial of the one with the latest nextval()
  std::uint64_t connection_at_start_ = 0; // before the exchange, or the tentative call
  std::uint64_t table_ = 0;               // of the latest nextval(), for SequenceReaders
  std::uint64_t unread_tables_ = 0;       // one hashed bit for each table whose hold was not used
  Milliseconds hold_{0};
  Monotonic hold_until_{}; // unset until the transaction has ended
  bool gave_way_ = false;
  bool confirmed_ = false;
  bool reads_values_ = false;
};

} // namespace weir::child
