// Moving clients to another child. The test plays that child.
#include <gtest/gtest.h>
#include <sys/socket.h>

#include "child/worker.h"
#include "common/config/loader.h"
#include "common/shmem/mapping.h"

namespace weir::child {
namespace {

class MigrationTest : public testing::Test {
protected:
  MigrationTest() {
    context_.config = config::load_with({"test.conf", {}, {}}, [](const std::string&) {
                        return std::string("pool_mode = transaction");
                      }).config;
    context_.security = std::make_shared<security::Settings>();
    context_.mapping = mapping_.get();
    context_.ledger = &ledger_;
    context_.slot = 0;
    context_.wakes = &wakes_;
    context_.client_capacity = 1000;
    for (int child = 0; child < 2; ++child) {
      auto [one, other] = socket_pair(SOCK_DGRAM);
      parcels_.push_back({std::move(one), std::move(other)});
    }
    context_.parcels = &parcels_;
    sibling().state = shmem::ChildState::Running;
    worker_ = std::make_unique<Worker>(context_);
  }

  static std::pair<UniqueFd, UniqueFd> socket_pair(int type) {
    std::array<int, 2> ends{-1, -1};
    EXPECT_EQ(::socketpair(AF_UNIX, type | SOCK_NONBLOCK, 0, ends.data()), 0);
    return {UniqueFd(ends[0]), UniqueFd(ends[1])};
  }

  void add_idle_client(config::PoolMode mode) {
    SessionSnapshot snapshot;
    snapshot.user = snapshot.database = snapshot.server_user = snapshot.server_database = "app";
    snapshot.pool_mode = mode;
    std::string bytes;
    encode_snapshot(bytes, snapshot);
    auto [ours, theirs] = socket_pair(SOCK_STREAM);
    sessions().adopt(as_bytes(bytes), std::move(ours));
    clients_.push_back(std::move(theirs));
  }

  SessionTable& sessions() { return worker_->sessions(); }
  shmem::ChildRow& sibling() { return mapping_->child_row(1); }
  void run_until_suspended(std::size_t count) {
    while (sessions().sleepers().count() < count) worker_->loop().turn();
  }

private:
  static constexpr ledger::LedgerPlan kLedgerPlan = {2, 4};
  std::unique_ptr<shmem::Mapping> mapping_ = shmem::Mapping::create({2, 4, 4, 1U << 20U}).value();
  std::vector<std::byte> region_ = std::vector<std::byte>(ledger::Ledger::bytes(kLedgerPlan));
  ledger::Ledger ledger_ = ledger::Ledger::create(region_, kLedgerPlan);
  std::vector<Wake> wakes_ = std::vector<Wake>(process::RoleContext::kFirstChildWake + 2);
  process::RoleContext context_;
  std::remove_cvref_t<decltype(*context_.parcels)> parcels_;
  std::vector<UniqueFd> clients_;
  std::unique_ptr<Worker> worker_;
};

TEST_F(MigrationTest, NoClientIsSentToAChildThatHasRetired) {
  add_idle_client(config::PoolMode::Transaction);
  sibling().state = shmem::ChildState::Empty;
  sessions().migrate_share(1, 1000);
  EXPECT_EQ(sessions().size(), 1U);
  EXPECT_EQ(sibling().arriving, 0);

  sibling().state = shmem::ChildState::Running;
  sessions().migrate_share(1, 1000);
  EXPECT_EQ(sessions().size(), 0U);
  EXPECT_EQ(sibling().arriving, 1);
}

TEST_F(MigrationTest, ADrainingChildResumesOnlyTheSessionsThatCanMove) {
  add_idle_client(config::PoolMode::Session);
  add_idle_client(config::PoolMode::Transaction);
  run_until_suspended(2);
  sessions().migrate_idle();
  EXPECT_EQ(sessions().size(), 1U);
  EXPECT_EQ(sessions().sleepers().count(), 1U);
}

} // namespace
} // namespace weir::child
