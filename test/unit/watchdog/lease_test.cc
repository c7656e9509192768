// When a lease sends which request, and which answers change it.
#include "common/etcd/lease.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace weir::etcd {
namespace {

// Records lease requests: G is a grant, K a keep-alive.
struct LeaseRecorder : Kv {
  void get(KeyRange, Milliseconds, Callback<RangeAnswer>) override {}
  void commit(Transaction, Milliseconds, Callback<KvAnswer>) override {}
  void revoke(LeaseId, Milliseconds, Callback<KvAnswer>) override {}
  std::unique_ptr<Watch> watch(KeyRange, Revision, Milliseconds, Callback<WatchNews>) override {
    return nullptr;
  }
  void grant(Milliseconds, Milliseconds, Callback<LeaseAnswer> answer) override {
    requests += 'G';
    callbacks.push_back(std::move(answer));
  }
  void keep_alive(LeaseId, Milliseconds, Callback<LeaseAnswer> answer) override {
    requests += 'K';
    callbacks.push_back(std::move(answer));
  }

  std::string requests;
  std::vector<Callback<LeaseAnswer>> callbacks;
};

class EtcdLeaseTest : public testing::Test {
protected:
  void renew_at(int ms) {
    lease_.renew(Monotonic{} + Milliseconds(1000 + ms), [this](const LeaseAnswer&) { ++answers_; });
  }
  void answer(std::size_t request, KvStatus status, LeaseId id = 0) {
    store_.callbacks.at(request)({{status, 0, {}}, id, Milliseconds(3000)});
  }

  LeaseRecorder store_;
  Lease lease_{store_, {Milliseconds(3000), Milliseconds(500), Milliseconds(1000)}};
  int answers_ = 0;
};

TEST_F(EtcdLeaseTest, keep_alives_overlap_and_grants_do_not) {
  renew_at(0);
  renew_at(600);
  answer(0, KvStatus::Ok, 7);
  EXPECT_FALSE(lease_.awaits_answer());
  for (const int ms : {600, 1099, 1100}) renew_at(ms);
  EXPECT_EQ(store_.requests, "GKK");
  answer(1, KvStatus::Unknown);
  EXPECT_TRUE(lease_.awaits_answer());
  EXPECT_EQ(lease_.id(), 7);
}

TEST_F(EtcdLeaseTest, a_late_answer_for_an_expired_lease_is_ignored) {
  renew_at(0);
  answer(0, KvStatus::Ok, 7);
  renew_at(500);
  renew_at(1000);
  answer(2, KvStatus::LeaseGone);
  EXPECT_EQ(lease_.id(), 0);
  renew_at(1001);
  EXPECT_EQ(store_.requests, "GKK");
  lease_.restart();
  renew_at(1001);
  EXPECT_EQ(store_.requests, "GKKG");
  answer(3, KvStatus::Ok, 8);
  answer(1, KvStatus::LeaseGone);
  EXPECT_EQ(lease_.id(), 8);
  EXPECT_EQ(answers_, 3);
}

} // namespace
} // namespace weir::etcd
