// Three watchdog processes with an etcd member each. The test is their parents and their health: it
// says what is seen and wanted, and reads what they say.
#include <sys/wait.h>

#include <cstdio>

#include "common/config/loader.h"
#include "common/process/entry.h"
#include "common/security/settings.h"
#include "common/shmem/mapping.h"
#include "test/support/three_members.h"
#include "test/support/wait.h"
#include "watchdog/watchdog_main.h"

namespace weir::test {
namespace {

using shmem::Belief;
using shmem::NodeWish;
using shmem::ParentWord;
using shmem::WatchdogState;
using shmem::WatchdogWord;
using std::chrono::seconds;

constexpr seconds kLong{60};

class ProcessesTest : public MemberTest {
protected:
  struct One {
    std::unique_ptr<shmem::Mapping> mapping;
    std::vector<Wake> wakes = std::vector<Wake>(process::RoleContext::kFirstChildWake + 1);
    pid_t pid = -1;
    ParentWord wants;
  };

  void SetUp() override {
    MemberTest::SetUp();
    if (IsSkipped()) return;
    for (int id = 0; id < 3; ++id) begin(id);
    ASSERT_TRUE(expect_soon(
        "one leads", [this] { return leader() >= 0; }, kLong));
    ASSERT_TRUE(expect_soon(
        "all are in touch", [this] { return in_touch(0) && in_touch(1) && in_touch(2); }, kLong));
  }
  void TearDown() override {
    for (One& one : ones_) {
      if (one.pid <= 0) continue;
      for (const pid_t pid : process_tree(one.pid)) ::kill(pid, SIGKILL);
      ::waitpid(one.pid, nullptr, 0);
    }
    MemberTest::TearDown();
  }

  void begin(int id) {
    One& one = ones_.at(static_cast<std::size_t>(id));
    auto mapping = shmem::Mapping::create({});
    ASSERT_TRUE(mapping);
    one.mapping = std::move(*mapping);
    std::string text = "use_watchdog = on\nwd_authkey = 'a secret'\nwd_etcd_directory = '" +
                       folder(id) + "'\nwd_priority = " + std::to_string(id + 1) + "\n";
    for (int i = 0; i < 3; ++i)
      text += "hostname" + std::to_string(i) + " = '127.0.0.1'\nwd_port" + std::to_string(i) +
              " = " + std::to_string(machines_[static_cast<std::size_t>(i)].port) + "\n";
    for (const char* node : {"0", "1"})
      text += std::string("backend_hostname") + node + " = 'h'\nbackend_port" + node + " = 1\n";
    const auto loaded =
        config::load_with({"/c/pgweir.conf", {}, {}},
                          [&](const std::string&) -> Result<std::string> { return text; });
    ASSERT_NE(loaded.config, nullptr) << loaded.errors.at(0).message;
    see(id, 0, Belief::Up);
    see(id, 1, Belief::Up);
    one.pid = ::fork();
    if (one.pid != 0) return;
    process::enter_child(nullptr, ::getppid());
    process::RoleContext context;
    context.config = loaded.config;
    context.security = std::make_shared<security::Settings>();
    context.mapping = one.mapping.get();
    context.wakes = &one.wakes;
    context.pgweir_id = id;
    ::_exit(watchdog::watchdog_main(context));
  }
  One& one(int id) { return ones_.at(static_cast<std::size_t>(id)); }
  void see(int id, int node, Belief belief) {
    shmem::Observation seen;
    seen.belief = belief;
    one(id).mapping->observations().publish(node, seen);
  }
  WatchdogWord word(int id) {
    WatchdogWord read;
    one(id).mapping->watchdog().watchdog.read(read);
    return read;
  }
  // What a parent does with each decision: puts it into effect, and says so.
  void obey() {
    for (int id = 0; id < 3; ++id) {
      if (one(id).wants.applied == word(id).serial) continue;
      one(id).wants.applied = word(id).serial;
      say(id);
    }
  }
  void say(int id) {
    one(id).mapping->watchdog().parent.publish(one(id).wants);
    one(id).wakes[process::RoleContext::kWatchdogWake].notify();
  }
  bool in_touch(int id) {
    return one(id).mapping->watchdog().in_touch_until_ms.load() >
           monotonic_milliseconds(monotonic_now());
  }
  bool leads(int id) { return word(id).leads_until_ms > monotonic_milliseconds(monotonic_now()); }
  int leader() {
    for (int id = 0; id < 3; ++id) {
      if (one(id).pid > 0 && leads(id)) return id;
    }
    return -1;
  }
  bool all(const std::function<bool(const WatchdogWord&)>& holds) {
    obey();
    return holds(word(0)) && holds(word(1)) && holds(word(2));
  }

  std::array<One, 3> ones_;
};

TEST_F(ProcessesTest, AFailureIsAgreed) {
  see(0, 1, Belief::Down);
  see(1, 1, Belief::Down);
  expect_soon("it is down for all",
              [this] { return all([](const WatchdogWord& word) { return word.nodes[1].down; }); });
  see(0, 1, Belief::Up);
  see(1, 1, Belief::Up);
  expect_soon("it is up for all",
              [this] { return all([](const WatchdogWord& word) { return !word.nodes[1].down; }); });
  EXPECT_EQ(word(0).serial, 2);
}

TEST_F(ProcessesTest, APromotionIsKnownToAllBeforeItBegins) {
  const int leading = leader();
  for (int id = 0; id < 3; ++id) see(id, 0, Belief::Down);
  expect_soon("it is down for all",
              [this] { return all([](const WatchdogWord& word) { return word.nodes[0].down; }); });
  ParentWord& wants = one(leading).wants;
  wants.wish = NodeWish::Promote;
  wants.wish_number = 1;
  wants.node = 1;
  wants.other = 0;
  say(leading);
  expect_soon("it is decided", [&] { return word(leading).wish_answered == 1; });
  EXPECT_TRUE(word(leading).wish_accepted) << word(leading).wish_reason.view();
  EXPECT_LT(word(leading).known_by_all, word(leading).serial);
  expect_soon("all know", [&] {
    return all([](const WatchdogWord& word) {
             return word.nodes[0].fenced && word.candidate == 1;
           }) &&
           word(leading).known_by_all == word(leading).serial;
  });
}

TEST_F(ProcessesTest, AFrozenLeaderIsFollowedByAnother) {
  const int frozen = leader();
  const std::vector<pid_t> processes = process_tree(one(frozen).pid);
  const Monotonic begun = monotonic_now();
  for (const pid_t pid : processes) ::kill(pid, SIGSTOP);
  expect_soon(
      "another leads", [&] { return leader() >= 0 && leader() != frozen; }, kLong);
  std::printf("another leads after %.1f s\n",
              std::chrono::duration<double>(monotonic_now() - begun).count());
  EXPECT_FALSE(in_touch(frozen)) << "its clients would write on";
  for (const pid_t pid : processes) ::kill(pid, SIGCONT);
  expect_soon(
      "it follows",
      [&] {
        return in_touch(frozen) && word(frozen).state == WatchdogState::Follower &&
               word(frozen).leader == leader();
      },
      kLong);
}

TEST_F(ProcessesTest, WhoStopsHandsOver) {
  const int leaving = leader();
  const Monotonic begun = monotonic_now();
  one(leaving).wants.stage = ParentWord::Stage::HandOver;
  say(leaving);
  expect_soon("another leads", [&] { return leader() >= 0 && leader() != leaving; });
  std::printf("another leads after %.1f s\n",
              std::chrono::duration<double>(monotonic_now() - begun).count());
  EXPECT_TRUE(in_touch(leaving)) << "its clients go on until they leave";
  one(leaving).wants.stage = ParentWord::Stage::Leave;
  say(leaving);
  int status = -1;
  expect_soon("it ends",
              [&] { return ::waitpid(one(leaving).pid, &status, WNOHANG) == one(leaving).pid; });
  EXPECT_EQ(status, 0);
  one(leaving).pid = -1;
  expect_soon("the others know", [&] {
    return word(leader()).pgweirs.at(static_cast<std::size_t>(leaving)).presence ==
           shmem::PgweirView::Presence::Left;
  });
}

} // namespace
} // namespace weir::test
