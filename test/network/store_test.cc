// The store over real etcd members, of which some are killed and frozen.
#include <optional>

#include "common/etcd/etcd_client.h"
#include "test/support/three_members.h"

namespace weir::test {
namespace {

using std::chrono::seconds;
using namespace watchdog;

constexpr Milliseconds kWithin{1000};

class StoreTest : public MemberTest {
protected:
  void SetUp() override {
    MemberTest::SetUp();
    if (IsSkipped()) return;
    for (int i = 0; i < 3; ++i) start(i);
    ASSERT_TRUE(reached([&] { return all_work(); })) << states();
    store_ = connect(0);
  }
  void TearDown() override {
    store_.reset();
    MemberTest::TearDown();
  }
  std::unique_ptr<EtcdClient> connect(int machine) {
    auto made =
        EtcdClient::make(loop_, {member(machine)->endpoints(), member(machine)->credentials()});
    EXPECT_TRUE(made);
    return *std::move(made);
  }

  template <typename Answer, typename Ask> Answer wait(Ask ask) {
    std::optional<Answer> got;
    ask([&](const Answer& answer) { got = answer; });
    EXPECT_TRUE(reached([&] { return got.has_value(); }));
    return got.value_or(Answer{});
  }
  RangeAnswer get(const std::string& key) {
    return wait<RangeAnswer>([&](auto take) { store_->get({key, ""}, kWithin, take); });
  }
  KvAnswer commit(const Transaction& transaction) {
    return wait<KvAnswer>([&](auto take) { store_->commit(transaction, kWithin, take); });
  }
  KvAnswer put(const std::string& key, const std::string& value, LeaseId lease = 0) {
    return commit({{}, {{key, value, lease}}, {}});
  }
  // Who has lost its lease or its leader may need some tries.
  bool writes_again() {
    return reached([&] { return put("again", "x").ok(); }, seconds(10));
  }

  std::unique_ptr<EtcdClient> store_;
};

TEST_F(StoreTest, ComparesWritesAndWatches) {
  std::vector<WatchNews> news;
  const auto watch =
      store_->watch(keys_under("a/"), 1, kWithin, [&](const WatchNews& it) { news.push_back(it); });
  const Transaction create{
      {{"a/1", Compare::What::Created, 0}}, {{"a/1", std::string("\0\xff\"", 3), 0}}, {}};
  const KvAnswer first = commit(create);
  EXPECT_TRUE(first.ok()) << first.message;
  EXPECT_EQ(commit(create).status, KvStatus::CompareFailed);
  const RangeAnswer found = get("a/1");
  ASSERT_EQ(found.found.size(), 1U) << found.message;
  EXPECT_EQ(found.found[0],
            (KeyValue{"a/1", std::string("\0\xff\"", 3), first.revision, first.revision, 0}));
  EXPECT_TRUE(
      commit({{{"a/1", Compare::What::Modified, first.revision}}, {}, {keys_under("a/")}}).ok());
  EXPECT_TRUE(get("a/1").found.empty());
  const auto changes = [&] {
    std::size_t count = 0;
    for (const WatchNews& it : news) count += it.changes.size();
    return count;
  };
  EXPECT_TRUE(reached([&] { return changes() == 2; }));
  EXPECT_EQ(news.back().changes.back().created, 0) << "it is deleted";
  EXPECT_EQ(put("", "x").status, KvStatus::Refused);
}

TEST_F(StoreTest, LeasesEndAndTakeTheirKeys) {
  const LeaseAnswer lease =
      wait<LeaseAnswer>([&](auto take) { store_->grant(seconds(1), kWithin, take); });
  ASSERT_TRUE(lease.ok()) << lease.message;
  EXPECT_GE(lease.ttl, seconds(1));
  EXPECT_TRUE(put("mine", "x", lease.lease).ok());
  const auto keep = [&] {
    return wait<LeaseAnswer>([&](auto take) { store_->keep_alive(lease.lease, kWithin, take); });
  };
  EXPECT_TRUE(keep().ok());
  EXPECT_TRUE(reached([&] { return get("mine").ok() && get("mine").found.empty(); }));
  EXPECT_EQ(keep().status, KvStatus::LeaseGone);
  EXPECT_EQ(put("mine", "x", lease.lease).status, KvStatus::LeaseGone);
  const KvAnswer gone =
      wait<KvAnswer>([&](auto take) { store_->revoke(lease.lease, kWithin, take); });
  EXPECT_EQ(gone.status, KvStatus::LeaseGone);
}

TEST_F(StoreTest, GoesOnWhenTheMemberThatServesItIsKilledOrFrozen) {
  for (const int signal : {SIGKILL, SIGSTOP}) {
    ASSERT_TRUE(writes_again());
    const int serving = store_->endpoint().port;
    const int machine = static_cast<int>(
        std::ranges::find(machines_, serving - 1, &MemberMachine::port) - machines_.begin());
    std::vector<WatchNews> news;
    const auto watch =
        store_->watch({"k", ""}, 1, kWithin, [&](const WatchNews& it) { news.push_back(it); });
    EXPECT_TRUE(reached([&] { return !news.empty(); }));
    const Monotonic before = monotonic_now();
    ::kill(etcd(machine), signal);
    EXPECT_TRUE(writes_again()) << strsignal(signal);
    std::printf("%s: writes again after %.1f s\n", strsignal(signal),
                std::chrono::duration<double>(monotonic_now() - before).count());
    EXPECT_NE(store_->endpoint().port, serving);
    EXPECT_TRUE(reached([&] { return !news.back().ok(); }))
        << "a watch that would have been silent for ever";
    EXPECT_TRUE(reached([&] { return all_work(); })) << states();
  }
}

TEST_F(StoreTest, WithoutAMajorityNothingIsDoneAndAnswersComeInTime) {
  member(1).reset();
  member(2).reset();
  EXPECT_TRUE(reached([&] { return !member(0)->works(); }));
  const Monotonic before = monotonic_now();
  const KvAnswer answer = put("a", "b");
  EXPECT_EQ(answer.status, KvStatus::Unknown);
  EXPECT_LT(monotonic_now() - before, kWithin + seconds(1));
  EXPECT_EQ(get("a").status, KvStatus::Unknown);
}

TEST_F(StoreTest, StrangersAreNotServed) {
  const auto authority = Authority::derive("another secret");
  auto stranger = authority->sign({});
  stranger->authority = member(0)->credentials().authority; // they take the server for what it is
  store_ = *EtcdClient::make(loop_, {member(0)->endpoints(), *stranger});
  EXPECT_EQ(get("a").status, KvStatus::Unknown);
  store_ = *EtcdClient::make(loop_, {member(0)->endpoints(), {stranger->authority, "", ""}});
  EXPECT_EQ(get("a").status, KvStatus::Unknown);
  store_ = *EtcdClient::make(loop_, {member(0)->endpoints(), *authority->sign({})});
  EXPECT_EQ(get("a").status, KvStatus::Unknown);
}

} // namespace
} // namespace weir::test
