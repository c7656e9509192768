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
  enum class Anchor : std::uint8_t {
    None,
    Open,     // unless its connection has been lost since
    Complete, // the transaction is on the primary, and began there before its reads
    Refused,  // the primary's default is not READ COMMITTED, so no read may use a standby
    Missing,  // it reads without one, because there was no primary for too long
  };
  // Whether its reads return to the standbys while it is on the primary.
  enum class Reads : std::uint8_t { Undecided, Aside, Ended };
  // The primary's idle_in_transaction_session_timeout. That server sees an idle transaction while
  // the client is busy on a standby, so pgweir lifts the limit there and enforces it itself.
  enum class IdleTimeout : std::uint8_t { Unseen, Running, Lifted };

  Anchor anchor() const { return anchor_; }
  // These two are of an Open anchor.
  bool is_anchor(std::uint64_t connection) const {
    return anchor_ == Anchor::Open && connection == connection_;
  }
  Monotonic anchored_at() const { return anchored_at_; }
  void open_anchor(std::uint64_t connection, Monotonic now) {
    anchor_ = Anchor::Open;
    connection_ = connection;
    anchored_at_ = now;
    anchored_texts_ = 1;
    locks_.clear();
    has_reported_ = false;
  }
  // How many of the first texts of SessionState::block() an Open anchor has run.
  std::size_t anchored_texts() const { return anchored_texts_; }
  // `reported`: they have changed a parameter that the server reports.
  void set_anchored_texts(std::size_t count, bool reported) {
    anchored_texts_ = count;
    has_reported_ |= reported;
  }
  void set_anchor(Anchor anchor) {
    anchor_ = anchor;
    connection_ = 0;
  }
  // Once after the transaction has ended without using its anchor: that connection, if the reply
  // to its ROLLBACK is known. Otherwise 0.
  std::uint64_t take_unused_anchor() {
    return anchor_ == Anchor::None && !has_reported_ ? std::exchange(connection_, 0) : 0;
  }

  IdleTimeout idle_timeout() const { return idle_timeout_; }
  void set_idle_timeout(IdleTimeout state) { idle_timeout_ = state; }

  bool reads_aside() const { return reads_ == Reads::Aside && anchor_ != Anchor::Refused; }
  void allow_reads_aside() {
    if (reads_ == Reads::Undecided) reads_ = Reads::Aside;
  }
  void end_reads() { reads_ = Reads::Ended; }

  // The relations that the primary has locked for reads on a standby, by their lock_key().
  bool has_lock(std::uint64_t key) const { return std::ranges::binary_search(locks_, key); }
  void add_lock(std::uint64_t key) { locks_.insert(std::ranges::lower_bound(locks_, key), key); }
  void forget_locks() { locks_.clear(); }

  // A read of a table is sent to a standby.
  void add_read(int node) {
    has_read_ = true;
    if (anchor_ == Anchor::None) anchor_ = Anchor::Missing;
    unconfirmed_.set(static_cast<std::size_t>(node));
  }
  bool has_read() const { return has_read_; }
  // The standbys that may have shown it a commit which the primary does not show yet.
  const lb::NodeSet& unconfirmed() const { return unconfirmed_; }
  void confirm(int node) { unconfirmed_.reset(static_cast<std::size_t>(node)); }

  // The DefaultsId of the connections that have run its statements; 0 before the first.
  std::uint64_t defaults() const { return defaults_; }
  void set_defaults(std::uint64_t defaults) { defaults_ = defaults; }

  // The transaction has ended.
  void clear() {
    defaults_ = 0;
    anchor_ = Anchor::None;
    reads_ = Reads::Undecided;
    idle_timeout_ = IdleTimeout::Unseen;
    has_read_ = false;
    locks_.clear();
    unconfirmed_.reset();
  }

private:
  lb::NodeSet unconfirmed_;
  std::uint64_t connection_ = 0; // Backend::serial
  std::uint64_t defaults_ = 0;
  boost::container::small_vector<std::uint64_t, 4> locks_; // sorted
  std::size_t anchored_texts_ = 0;
  Monotonic anchored_at_{};
  Anchor anchor_ = Anchor::None;
  Reads reads_ = Reads::Undecided;
  IdleTimeout idle_timeout_ = IdleTimeout::Unseen;
  bool has_read_ = false;
  bool has_reported_ = false;
};

} // namespace weir::child
