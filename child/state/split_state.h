// What transaction_routing = split knows about the current transaction (rule 51). Does no I/O.
//
// Its anchor is a transaction that pgweir has begun on the primary before the first read on a
// standby. The client's transaction continues in it when it needs the primary, so now() precedes
// all of its reads, as on one server. It also holds the locks of those reads (rule 67).
#pragma once

#include <algorithm>
#include <boost/container/small_vector.hpp>

#include "common/base/clock.h"
#include "lb/eligible.h"

namespace weir::child {

class SplitState {
public:
  // Why the transaction has no anchor and will open none. TransactionPhase says whether it has one.
  enum class Anchoring : std::uint8_t {
    Undecided,
    Complete, // the transaction is on the primary, and began there before its reads
    Refused,  // the primary's default is not READ COMMITTED, so no read may use a standby
    Missing,  // it reads without one, because there was no primary for too long
  };
  // Whether its reads return to the standbys while it is on the primary.
  enum class Reads : std::uint8_t { Undecided, Aside, Ended };
  // The primary's idle_in_transaction_session_timeout. That server sees an idle transaction while
  // the client is busy on a standby, so pgweir lifts the limit there and enforces it itself.
  enum class IdleTimeout : std::uint8_t { Unseen, Running, Lifted };

  Anchoring anchoring() const { return anchoring_; }
  Monotonic anchored_at() const { return anchored_at_; }
  // How many of the first texts of SessionState::block() the anchor has run.
  std::size_t anchored_texts() const { return anchored_texts_; }
  // `reported`: they have changed a parameter that the server reports.
  void set_anchored_texts(std::size_t count, bool reported) {
    anchored_texts_ = count;
    has_reported_ |= reported;
  }

  IdleTimeout idle_timeout() const { return idle_timeout_; }
  void set_idle_timeout(IdleTimeout state) { idle_timeout_ = state; }

  bool reads_aside() const { return reads_ == Reads::Aside && anchoring_ != Anchoring::Refused; }
  void allow_reads_aside() {
    if (reads_ == Reads::Undecided) reads_ = Reads::Aside;
  }
  void end_reads() { reads_ = Reads::Ended; }

  // The relations that the primary has locked for reads on a standby, by their lock_key().
  bool has_lock(std::uint64_t key) const { return std::ranges::binary_search(locks_, key); }
  void add_lock(std::uint64_t key) { locks_.insert(std::ranges::lower_bound(locks_, key), key); }
  void forget_locks() { locks_.clear(); }

  // It has sent a read of a table to a standby.
  bool has_read() const { return has_read_; }
  // The standbys that may have shown it a commit which the primary does not show yet.
  const lb::NodeSet& unconfirmed() const { return unconfirmed_; }
  void confirm(int node) { unconfirmed_.reset(static_cast<std::size_t>(node)); }

  // The DefaultsId of the connections that have run its statements; 0 before the first.
  std::uint64_t defaults() const { return defaults_; }
  void set_defaults(std::uint64_t defaults) { defaults_ = defaults; }

private:
  friend class Transaction; // these follow its phase

  void on_anchored(Monotonic now) {
    anchoring_ = Anchoring::Undecided;
    anchored_at_ = now;
    anchored_texts_ = 1;
    locks_.clear();
    has_reported_ = false;
  }
  void add_read(int node) {
    has_read_ = true;
    unconfirmed_.set(static_cast<std::size_t>(node));
  }
  void clear() {
    defaults_ = 0;
    anchoring_ = Anchoring::Undecided;
    reads_ = Reads::Undecided;
    idle_timeout_ = IdleTimeout::Unseen;
    has_read_ = false;
    locks_.clear();
    unconfirmed_.reset();
  }

  lb::NodeSet unconfirmed_;
  std::uint64_t defaults_ = 0;
  boost::container::small_vector<std::uint64_t, 4> locks_; // sorted
  std::size_t anchored_texts_ = 0;
  Monotonic anchored_at_{};
  Anchoring anchoring_ = Anchoring::Undecided;
  Reads reads_ = Reads::Undecided;
  IdleTimeout idle_timeout_ = IdleTimeout::Unseen;
  bool has_read_ = false;
  bool has_reported_ = false;
};

} // namespace weir::child
