// The store that several pgweirs share: linearizable keys, transactions that compare before they
// write, leases, and word of changes. All that the watchdog decides goes through it; etcd_client is
// it over etcd, a fake in the tests loses and delays.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/base/clock.h"

namespace weir::etcd {

using Revision = std::int64_t; // of the whole store, grows with each change; 0: none
using LeaseId = std::int64_t;  // 0: none

enum class KvStatus : std::uint8_t {
  Ok,
  CompareFailed, // nothing was done: a compare did not hold
  LeaseGone,     // nothing was done: that lease has expired or was revoked
  Compacted,     // a watch from a revision that the store no longer has: read anew
  // no quorum, no connection, an answer cut short, or too late: what was asked may have been done,
  // or may yet be
  Unknown,
  Unauthorised, // nothing was done: wrong user, password or certificate
  // the answer came from another cluster than those before: nothing that it says counts here
  OtherCluster,
  // nothing was done: the store does not take the request (its disk is full, it does not know it)
  Refused
};

// Keys from `from` up to, but without, `to`; an empty `to`: the one key `from`.
struct KeyRange {
  std::string from;
  std::string to;
  bool operator==(const KeyRange&) const = default;
  bool contains(std::string_view key) const {
    return to.empty() ? key == from : key >= from && key < to;
  }
};

// All keys that begin with PREFIX, which has at least one character below 0xff.
inline KeyRange keys_under(std::string prefix) {
  std::string end = prefix;
  while (!end.empty() && end.back() == '\xff') end.pop_back();
  if (!end.empty()) end.back() = static_cast<char>(static_cast<unsigned char>(end.back()) + 1U);
  return {std::move(prefix), std::move(end)};
}

struct KeyValue {
  std::string key;
  std::string value;
  Revision created = 0;  // since when the key is there without a break
  Revision modified = 0; // of its last put
  LeaseId lease = 0;     // the key goes when that lease does
  bool operator==(const KeyValue&) const = default;
};

// What a transaction demands of one key.
struct Compare {
  enum class What : std::uint8_t { Created, Modified };
  std::string key;
  What what = What::Created;
  Revision is = 0; // 0: there is no such key
};

struct Put {
  std::string key;
  std::string value;
  LeaseId lease = 0;
};

// If all compares hold, all puts and deletes happen at one revision; else nothing does. No key
// stands in two of the puts and deletes.
struct Transaction {
  std::vector<Compare> compares;
  std::vector<Put> puts;
  std::vector<KeyRange> deletes;
};

// `revision`: the store's when it answered; with Ok of a transaction that writes, that of the
// write. `message`: why not Ok, for the log.
struct KvAnswer {
  KvStatus status = KvStatus::Unknown;
  Revision revision = 0;
  std::string message;
  bool ok() const { return status == KvStatus::Ok; }
};

struct RangeAnswer : KvAnswer {
  std::vector<KeyValue> found; // by key, all as they were at `revision`
};

struct LeaseAnswer : KvAnswer {
  LeaseId lease = 0;
  Milliseconds ttl{0}; // from when the store got the request; it may give more than was asked for
};

// Word of changes; the last one of a watch has another status than Ok, and the watch is over then.
struct WatchNews : KvAnswer {
  // All of them, in the order of their revisions. A deleted key has only `key` and `modified`.
  std::vector<KeyValue> changes;
};

// A watch that was begun; destroying it ends it, and it is not heard of again. Also from within its
// own callback.
class Watch {
public:
  Watch() = default;
  Watch(const Watch&) = delete;
  Watch& operator=(const Watch&) = delete;
  virtual ~Watch() = default;
};

// Each request is answered exactly once, by the event loop: never before the call has returned,
// never after the store was destroyed. WITHIN: the time until the answer is Unknown at the latest,
// by the monotonic clock. Requests that are under way together may take effect in any order.
// Nothing is tried again in here: whoever asks knows whether it may be.
class Kv {
public:
  template <typename Answer> using Callback = std::function<void(const Answer&)>;

  Kv() = default;
  Kv(const Kv&) = delete;
  Kv& operator=(const Kv&) = delete;
  virtual ~Kv() = default;

  // The newest that a quorum has agreed on, not what one member remembers.
  virtual void get(KeyRange range, Milliseconds within, Callback<RangeAnswer> answer) = 0;
  virtual void commit(Transaction transaction, Milliseconds within, Callback<KvAnswer> answer) = 0;

  virtual void grant(Milliseconds ttl, Milliseconds within, Callback<LeaseAnswer> answer) = 0;
  virtual void keep_alive(LeaseId lease, Milliseconds within, Callback<LeaseAnswer> answer) = 0;
  virtual void revoke(LeaseId lease, Milliseconds within, Callback<KvAnswer> answer) = 0;

  // Changes of RANGE from the revision FROM on, that one included. WITHIN: for the store to take it
  // on; afterwards silence may mean that nothing changes or that the connection hangs, so whoever
  // depends on news also looks by itself from time to time.
  [[nodiscard]] virtual std::unique_ptr<Watch>
  watch(KeyRange range, Revision from, Milliseconds within, Callback<WatchNews> news) = 0;
};

} // namespace weir::etcd
