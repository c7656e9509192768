#include "test/sim/fake_store.h"

#include <algorithm>
#include <utility>

namespace weir::sim {

using namespace etcd; // all of it is about that

void FakeStore::set_quorum(bool there) {
  if (there == quorum_) return;
  quorum_ = there;
  if (!there) return;
  for (auto& [id, lease] : leases_) lease.until = time_.now() + lease.ttl;
  auto waiting = std::exchange(waiting_, {});
  for (auto& request : waiting) arrive(std::move(request));
}

void FakeStore::arrive(std::function<void()> request) {
  if (quorum_) return request();
  if (random_.unit() < 0.5) waiting_.push_back(std::move(request));
}

RangeAnswer FakeStore::get(const KeyRange& range) const {
  RangeAnswer answer;
  answer.status = KvStatus::Ok;
  answer.revision = revision_;
  for (auto it = data_.lower_bound(range.from); it != data_.end() && range.contains(it->first);
       ++it)
    answer.found.push_back(it->second);
  return answer;
}

bool FakeStore::holds(const Compare& compare) const {
  const auto it = data_.find(compare.key);
  const Revision is = it == data_.end()                        ? 0
                      : compare.what == Compare::What::Created ? it->second.created
                                                               : it->second.modified;
  return is == compare.is;
}

KvAnswer FakeStore::commit(const Transaction& transaction) {
  KvAnswer answer;
  answer.revision = revision_;
  answer.status = KvStatus::CompareFailed;
  if (!std::all_of(transaction.compares.begin(), transaction.compares.end(),
                   [this](const Compare& compare) { return holds(compare); }))
    return answer;
  answer.status = KvStatus::LeaseGone;
  for (const Put& put : transaction.puts) {
    if (put.lease != 0 && !leases_.contains(put.lease)) return answer;
  }
  answer.status = KvStatus::Ok;
  if (on_commit) on_commit(transaction);
  const std::size_t first = history_.size();
  ++revision_;
  for (const KeyRange& range : transaction.deletes) {
    std::vector<std::string> keys;
    for (auto it = data_.lower_bound(range.from); it != data_.end() && range.contains(it->first);
         ++it)
      keys.push_back(it->first);
    for (const std::string& key : keys) remove(key);
  }
  for (const Put& put : transaction.puts) {
    KeyValue& now = data_[put.key];
    now = {put.key, put.value, now.created != 0 ? now.created : revision_, revision_, put.lease};
    history_.push_back(now);
  }
  answer.revision = revision_;
  tell(first);
  return answer;
}

void FakeStore::remove(const std::string& key) {
  data_.erase(key);
  history_.push_back({key, {}, 0, revision_, 0});
}

void FakeStore::tell(std::size_t first) {
  for (auto& [id, watching] : watches_) {
    std::vector<KeyValue> changes;
    std::copy_if(history_.begin() + static_cast<std::ptrdiff_t>(first), history_.end(),
                 std::back_inserter(changes), [&range = watching.range](const KeyValue& change) {
                   return range.contains(change.key);
                 });
    if (!changes.empty()) watching.changed(std::move(changes));
  }
}

LeaseAnswer FakeStore::grant(Milliseconds ttl) {
  LeaseAnswer answer;
  answer.status = KvStatus::Ok;
  answer.revision = revision_;
  answer.lease = ++last_lease_;
  answer.ttl = ttl;
  leases_[answer.lease] = {ttl, time_.now() + ttl};
  time_.in(ttl, [this, lease = answer.lease] { expire(lease); });
  return answer;
}

LeaseAnswer FakeStore::keep_alive(LeaseId id) {
  LeaseAnswer answer;
  answer.revision = revision_;
  answer.lease = id;
  const auto it = leases_.find(id);
  answer.status = it == leases_.end() ? KvStatus::LeaseGone : KvStatus::Ok;
  if (it == leases_.end()) return answer;
  answer.ttl = it->second.ttl;
  it->second.until = time_.now() + it->second.ttl;
  return answer;
}

KvAnswer FakeStore::revoke(LeaseId id) {
  KvAnswer answer;
  answer.status = leases_.contains(id) ? KvStatus::Ok : KvStatus::LeaseGone;
  end_lease(id);
  answer.revision = revision_;
  return answer;
}

// etcd looks twice a second.
void FakeStore::expire(LeaseId id) {
  const auto it = leases_.find(id);
  if (it == leases_.end()) return;
  if (quorum_ && it->second.until <= time_.now()) {
    const bool overdue = punctual && time_.now() > it->second.until + Milliseconds(1);
    if (random_.unit() < 0.3 || overdue) return end_lease(id);
    return time_.in(Milliseconds(static_cast<int>(random_.unit() * 500)),
                    [this, id] { expire(id); });
  }
  time_.at(std::max(it->second.until, time_.now() + Milliseconds(50)), [this, id] { expire(id); });
}

void FakeStore::end_lease(LeaseId id) {
  if (leases_.erase(id) == 0) return;
  std::vector<std::string> keys;
  for (const auto& [key, value] : data_) {
    if (value.lease == id) keys.push_back(key);
  }
  if (keys.empty()) return;
  const std::size_t first = history_.size();
  ++revision_;
  for (const std::string& key : keys) remove(key);
  tell(first);
}

std::uint64_t FakeStore::watch(KeyRange range, Revision from,
                               std::function<void(std::vector<KeyValue>)> changed) {
  std::vector<KeyValue> missed;
  std::copy_if(history_.begin(), history_.end(), std::back_inserter(missed),
               [&](const KeyValue& change) {
                 return change.modified >= from && range.contains(change.key);
               });
  if (!missed.empty()) changed(std::move(missed));
  watches_.emplace(++last_watch_, Watching{std::move(range), std::move(changed)});
  return last_watch_;
}

Milliseconds FakeKv::delay() {
  const double most = random_.unit() < link_.slow ? 1500 : static_cast<double>(link_.delay.count());
  return Milliseconds(static_cast<int>(random_.unit() * most));
}

bool FakeKv::lost(bool way) {
  return !way || random_.unit() < link_.loss;
}

template <typename Answer>
void FakeKv::request(Milliseconds within, Callback<Answer> answer, std::function<Answer()> work) {
  // Whichever comes first, the answer or the deadline.
  const auto once = [answer = std::move(answer), alive = alive_,
                     done = std::make_shared<bool>(false)](const Answer& what) {
    if (*alive && !std::exchange(*done, true)) answer(what);
  };
  run_(time_.now() + within, [once] { once(Answer{}); });
  if (lost(link_.out)) return;
  // It arrives even if the one who has sent it is dead by then.
  time_.in(delay(), [this, &store = store_, alive = alive_, once, work = std::move(work)] {
    store.arrive([this, alive, once, work] {
      const Answer made = work();
      if (!*alive || lost(link_.in)) return;
      run_(time_.now() + delay(), [once, made] { once(made); });
    });
  });
}

void FakeKv::get(KeyRange range, Milliseconds within, Callback<RangeAnswer> answer) {
  request<RangeAnswer>(
      within, std::move(answer),
      [&store = store_, range = std::move(range), allowed = link_.may_read] {
        return allowed ? store.get(range)
                       : RangeAnswer{{KvStatus::Unauthorised, 0, "invalid auth token"}, {}};
      });
}
void FakeKv::commit(Transaction transaction, Milliseconds within, Callback<KvAnswer> answer) {
  request<KvAnswer>(within, std::move(answer),
                    [&store = store_, transaction = std::move(transaction)] {
                      return store.commit(transaction);
                    });
}
void FakeKv::grant(Milliseconds ttl, Milliseconds within, Callback<LeaseAnswer> answer) {
  request<LeaseAnswer>(within, std::move(answer),
                       [&store = store_, ttl] { return store.grant(ttl); });
}
void FakeKv::keep_alive(LeaseId lease, Milliseconds within, Callback<LeaseAnswer> answer) {
  request<LeaseAnswer>(within, std::move(answer),
                       [&store = store_, lease] { return store.keep_alive(lease); });
}
void FakeKv::revoke(LeaseId lease, Milliseconds within, Callback<KvAnswer> answer) {
  request<KvAnswer>(within, std::move(answer),
                    [&store = store_, lease] { return store.revoke(lease); });
}

namespace {

class FakeWatch : public Watch {
public:
  explicit FakeWatch(std::function<void()> end) : end_(std::move(end)) {}
  ~FakeWatch() override { end_(); }

private:
  std::function<void()> end_;
};

} // namespace

// News on a way that is cut are lost without a word, as on a connection that hangs.
std::unique_ptr<Watch> FakeKv::watch(KeyRange range, Revision from, Milliseconds within,
                                     Callback<WatchNews> news) {
  struct Shared {
    Callback<WatchNews> news;
    bool open = true;
    bool taken = false;
    std::uint64_t id = 0;
  };
  const auto shared = std::make_shared<Shared>();
  shared->news = std::move(news);
  const auto tell = [this, shared, alive = alive_](std::vector<KeyValue> changes) {
    if (!*alive || !shared->open || lost(link_.in)) return;
    WatchNews made;
    made.status = KvStatus::Ok;
    made.changes = std::move(changes);
    run_(time_.now() + delay(), [shared, alive, made] {
      if (*alive && shared->open) shared->news(made);
    });
  };
  if (!lost(link_.out)) {
    time_.in(delay(), [this, shared, alive = alive_, tell, range = std::move(range), from] {
      if (!*alive || !shared->open || !store_.has_quorum()) return;
      shared->taken = true;
      shared->id = store_.watch(range, from, tell);
    });
  }
  run_(time_.now() + within, [shared, alive = alive_] {
    if (*alive && shared->open && !shared->taken) shared->news(WatchNews{});
  });
  return std::make_unique<FakeWatch>([&store = store_, shared] {
    shared->open = false;
    if (shared->taken) store.unwatch(shared->id);
  });
}

} // namespace weir::sim
