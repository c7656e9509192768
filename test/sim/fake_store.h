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
  std::function<void(const watchdog::Transaction&)> on_commit;
  // A lease ends at most 500 ms late, as in an etcd that is not overloaded.
  bool punctual = false;

  // Without one nobody gets an answer, and no lease expires; afterwards all leases are young again,
  // as with a new leader of etcd.
  void set_quorum(bool there);
  bool has_quorum() const { return quorum_; }
  const std::map<std::string, watchdog::KeyValue>& data() const { return data_; }

  // REQUEST does its part when it arrives: now, or when there is a quorum again, or never.
  void arrive(std::function<void()> request);

  watchdog::RangeAnswer get(const watchdog::KeyRange& range) const;
  watchdog::KvAnswer commit(const watchdog::Transaction& transaction);
  watchdog::LeaseAnswer grant(Milliseconds ttl);
  watchdog::LeaseAnswer keep_alive(watchdog::LeaseId lease);
  watchdog::KvAnswer revoke(watchdog::LeaseId lease);

  // CHANGED: with all changes from FROM on, and whenever there are more, until it is unwatched.
  std::uint64_t watch(watchdog::KeyRange range, watchdog::Revision from,
                      std::function<void(std::vector<watchdog::Change>)> changed);
  void unwatch(std::uint64_t watch) { watches_.erase(watch); }

private:
  struct Lease {
    Milliseconds ttl;
    Monotonic until;
  };
  struct Watching {
    watchdog::KeyRange range;
    std::function<void(std::vector<watchdog::Change>)> changed;
  };
  bool holds(const watchdog::Compare& compare) const;
  void remove(const std::string& key);
  void tell(std::size_t first);
  void expire(watchdog::LeaseId lease);
  void end_lease(watchdog::LeaseId lease);

  VirtualTime& time_;
  Random& random_;
  bool quorum_ = true;
  std::deque<std::function<void()>> waiting_;
  std::map<std::string, watchdog::KeyValue> data_;
  std::vector<watchdog::Change> history_;
  watchdog::Revision revision_ = 1;
  std::map<watchdog::LeaseId, Lease> leases_;
  watchdog::LeaseId last_lease_ = 0;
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

class FakeKv : public watchdog::Kv {
public:
  // RUN: has the machine do something at that moment, unless it is frozen or dead.
  using Run = std::function<void(Monotonic, std::function<void()>)>;
  FakeKv(FakeStore& store, VirtualTime& time, Random& random, const Link& link, Run run)
      : store_(store), time_(time), random_(random), link_(link), run_(std::move(run)) {}
  ~FakeKv() override { *alive_ = false; }

  void get(watchdog::KeyRange range, Milliseconds within,
           Callback<watchdog::RangeAnswer> answer) override;
  void commit(watchdog::Transaction transaction, Milliseconds within,
              Callback<watchdog::KvAnswer> answer) override;
  void grant(Milliseconds ttl, Milliseconds within,
             Callback<watchdog::LeaseAnswer> answer) override;
  void keep_alive(watchdog::LeaseId lease, Milliseconds within,
                  Callback<watchdog::LeaseAnswer> answer) override;
  void revoke(watchdog::LeaseId lease, Milliseconds within,
              Callback<watchdog::KvAnswer> answer) override;
  std::unique_ptr<watchdog::Watch> watch(watchdog::KeyRange range, watchdog::Revision from,
                                         Milliseconds within,
                                         Callback<watchdog::WatchNews> news) override;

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
