// The store of the watchdog under virtual time: one linearizable map with leases and watches, and
// the ways to it, which lose, delay and reorder. Without a quorum nothing is answered, and what was
// asked for may take effect much later.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "common/base/random.h"
#include "common/etcd/kv.h"
#include "test/sim/virtual_time.h"

namespace weir::sim {

class FakeStore {
public:
  FakeStore(VirtualTime& time, Random& random) : time_(time), random_(random) {}

  // Called with a transaction whose compares hold, before it takes effect.
  std::function<void(const etcd::Transaction&)> on_commit;
  // A lease ends at most 500 ms late, as in an etcd that is not overloaded.
  bool punctual = false;

  // Without one nobody gets an answer, and no lease expires; afterwards all leases are young again,
  // as with a new leader of etcd.
  void set_quorum(bool there);
  bool has_quorum() const { return quorum_; }
  const std::map<std::string, etcd::KeyValue>& data() const { return data_; }

  // REQUEST does its part when it arrives: now, or when there is a quorum again, or never.
  void arrive(std::function<void()> request);

  etcd::RangeAnswer get(const etcd::KeyRange& range) const;
  etcd::KvAnswer commit(const etcd::Transaction& transaction);
  etcd::LeaseAnswer grant(Milliseconds ttl);
  etcd::LeaseAnswer keep_alive(etcd::LeaseId lease);
  etcd::KvAnswer revoke(etcd::LeaseId lease);

  // CHANGED: with all changes from FROM on, and whenever there are more, until it is unwatched.
  std::uint64_t watch(etcd::KeyRange range, etcd::Revision from,
                      std::function<void(std::vector<etcd::KeyValue>)> changed);
  void unwatch(std::uint64_t watch) { watches_.erase(watch); }

private:
  struct Lease {
    Milliseconds ttl;
    Monotonic until;
  };
  struct Watching {
    etcd::KeyRange range;
    std::function<void(std::vector<etcd::KeyValue>)> changed;
  };
  bool holds(const etcd::Compare& compare) const;
  void remove(const std::string& key);
  void tell(std::size_t first);
  void expire(etcd::LeaseId lease);
  void end_lease(etcd::LeaseId lease);

  VirtualTime& time_;
  Random& random_;
  bool quorum_ = true;
  std::deque<std::function<void()>> waiting_;
  std::map<std::string, etcd::KeyValue> data_;
  std::vector<etcd::KeyValue> history_;
  etcd::Revision revision_ = 1;
  std::map<etcd::LeaseId, Lease> leases_;
  etcd::LeaseId last_lease_ = 0;
  std::map<std::uint64_t, Watching> watches_;
  std::uint64_t last_watch_ = 0;
};

// How one machine reaches the store. A machine that is frozen hears its answers when it thaws, in
// any order.
struct Link {
  bool out = true;       // requests arrive
  bool in = true;        // answers do
  bool may_read = true;  // else its token has expired
  double loss = 0;       // of each, 0 … 1
  Milliseconds delay{2}; // up to that, each way
  double slow = 0.02;    // of those that take much longer
};

class FakeKv : public etcd::Kv {
public:
  // RUN: has the machine do something at that moment, unless it is frozen or dead.
  using Run = std::function<void(Monotonic, std::function<void()>)>;
  FakeKv(FakeStore& store, VirtualTime& time, Random& random, const Link& link, Run run)
      : store_(store), time_(time), random_(random), link_(link), run_(std::move(run)) {}
  ~FakeKv() override { *alive_ = false; }

  void get(etcd::KeyRange range, Milliseconds within, Callback<etcd::RangeAnswer> answer) override;
  void commit(etcd::Transaction transaction, Milliseconds within,
              Callback<etcd::KvAnswer> answer) override;
  void grant(Milliseconds ttl, Milliseconds within, Callback<etcd::LeaseAnswer> answer) override;
  void keep_alive(etcd::LeaseId lease, Milliseconds within,
                  Callback<etcd::LeaseAnswer> answer) override;
  void revoke(etcd::LeaseId lease, Milliseconds within, Callback<etcd::KvAnswer> answer) override;
  std::unique_ptr<etcd::Watch> watch(etcd::KeyRange range, etcd::Revision from, Milliseconds within,
                                     Callback<etcd::WatchNews> news) override;

private:
  template <typename Answer>
  void request(Milliseconds within, Callback<Answer> answer, std::function<Answer()> work);
  Milliseconds delay();
  bool lost(bool way);

  FakeStore& store_;
  VirtualTime& time_;
  Random& random_;
  const Link& link_;
  Run run_;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

} // namespace weir::sim
