// The managed etcd member when its program, its disk or its folder fails, and the transfer of
// etcd's leadership.
#include <fmt/format.h>
#include <sched.h>

#include <filesystem>
#include <fstream>
#include <optional>

#include "test/support/small_disk.h"
#include "test/support/three_members.h"

namespace weir::test {
namespace {

namespace fs = std::filesystem;
using std::chrono::seconds;

class MemberFaultTest : public MemberTest {
protected:
  bool start_all() {
    for (int machine = 0; machine < 3; ++machine) start(machine);
    return reached([&] { return all_work(); });
  }

  bool reports(int machine, const std::string& text) {
    return reached([&] { return member(machine)->state().find(text) != std::string::npos; },
                   seconds(30));
  }

  // Installs a shell script as the etcd of a one-machine cluster. It reports `version`, and
  // otherwise runs `body`.
  void install_stand_in(const std::string& version, const std::string& body) const {
    const std::string path = folder_ + "/stand-in";
    write_file(
        path + ".new",
        fmt::format("#!/bin/sh\n[ \"$1\" = --version ] && exec echo 'etcd Version: {}'\n{}\n",
                    version, body));
    fs::permissions(path + ".new", fs::perms::owner_all);
    fs::rename(path + ".new", path);
  }

  void start_stand_in() {
    watchdog::MemberSettings settings{0, {machines_.at(0)}, folder(0), "a secret"};
    settings.program = folder_ + "/stand-in";
    member(0) = std::make_unique<watchdog::EtcdMember>(loop_, settings);
    ASSERT_TRUE(member(0)->start());
  }

  watchdog::EtcdAnswer query(int machine, const std::string& path) {
    watchdog::HttpClient http(loop_);
    http.use_tls(*watchdog::client_context(member(machine)->credentials()), false);
    std::optional<watchdog::EtcdAnswer> result;
    http.call(
        member(machine)->endpoints().front(), {path, "{}", "", seconds(30)},
        [&](const watchdog::HttpAnswer& answer) {
          result =
              watchdog::read_answer(answer.status, answer.body).value_or(watchdog::EtcdAnswer{});
        });
    EXPECT_TRUE(reached([&] { return result.has_value(); }));
    return result.value_or(watchdog::EtcdAnswer{});
  }

  // The machine of etcd's leader as the member on `machine` reports it, or -1.
  int leader_seen_by(int machine) {
    const std::uint64_t leader = query(machine, "/v3/maintenance/status").leader;
    for (const auto& listed : query(machine, "/v3/cluster/member/list").members) {
      const auto name = watchdog::parse_member_name(listed.name);
      if (name && listed.id == leader) return name->machine;
    }
    return -1;
  }

  int await_leader() {
    int leader = -1;
    EXPECT_TRUE(reached([&] { return (leader = leader_seen_by(0)) >= 0; }));
    return std::max(leader, 0);
  }

  bool has_rejoined(int machine) {
    return member(machine)->works() && fs::exists(folder(machine) + "/data/member/wal");
  }
};

TEST_F(MemberFaultTest, FlagsFollowAnUpgradeOfTheProgram) {
  const std::string flags = folder_ + "/flags";
  const auto was_given = [&](const std::string& flag) {
    return reached([&] { return read_file(flags).find(flag) != std::string::npos; }, seconds(30));
  };
  const std::string record = fmt::format("echo \"$*\" >>'{}'; exit 1", flags);
  write_file(flags, "");
  install_stand_in("3.5.16", record);
  start_stand_in();
  EXPECT_TRUE(was_given(" --experimental-peer-skip-client-san-verification"));
  install_stand_in("3.7.1", record);
  EXPECT_TRUE(was_given(" --peer-skip-client-san-verification"));
}

TEST_F(MemberFaultTest, AnUnknownFlagIsReported) {
  install_stand_in("3.4.23", "exec etcd --no-such-flag");
  start_stand_in();
  EXPECT_TRUE(reports(0, "flag provided but not defined: -no-such-flag")) << states();
}

TEST_F(MemberFaultTest, AFullDiskIsReportedAndTheMemberStartsWhenThereIsSpace) {
  const SmallDisk disk(folder(0));
  if (!disk.mounted()) GTEST_SKIP() << "mounting a tmpfs needs CAP_SYS_ADMIN";
  const std::string filler = folder(0) + "/filler";
  std::ofstream(filler) << std::string(std::size_t{2} << 20U, 'x');
  machines_.resize(1);
  start(0);
  EXPECT_TRUE(reports(0, "No space left on device")) << states();
  fs::remove(filler); // enough for the certificates, but not for etcd's log
  EXPECT_TRUE(reports(0, "the disk that holds the etcd directory is full")) << states();
  ASSERT_TRUE(disk.resize(256));
  EXPECT_TRUE(reached([&] { return member(0)->works(); })) << states();
}

TEST_F(MemberFaultTest, AMemberWhoseFolderIsRemovedRejoins) {
  ASSERT_TRUE(start_all()) << states();
  const std::uint64_t cluster = query(0, "/v3/maintenance/status").cluster;
  remove_folder(folder(1));
  EXPECT_TRUE(reports(1, "was removed")) << states();
  ASSERT_TRUE(reached([&] { return has_rejoined(1); })) << states();
  EXPECT_EQ(query(1, "/v3/maintenance/status").cluster, cluster);
}

TEST_F(MemberFaultTest, TheClusterIsFoundedAgainWhenAllFoldersAreRemoved) {
  ASSERT_TRUE(start_all()) << states();
  for (int machine = 0; machine < 3; ++machine) {
    const pid_t pid = etcd(machine);
    ASSERT_GT(pid, 0);
    remove_folder(folder(machine));
    ::kill(pid, SIGKILL);
  }
  EXPECT_TRUE(reached([&] { return has_rejoined(0) && has_rejoined(1) && has_rejoined(2); }))
      << states();
}

TEST_F(MemberFaultTest, LeadershipGoesToAMemberThatRuns) {
  ASSERT_TRUE(start_all()) << states();
  const int leader = await_leader();
  const int successor = (leader + 2) % 3;
  member((leader + 1) % 3).reset();
  EXPECT_TRUE(reached([&] {
    member(leader)->leave_lead_to_another();
    return leader_seen_by(successor) == successor;
  })) << states();
}

TEST_F(MemberFaultTest, ALeaderHandsOverBeforeItStops) {
  ASSERT_TRUE(start_all()) << states();
  const int leader = await_leader();
  bool stopped = false;
  member(leader)->stop([&] { stopped = true; });
  ASSERT_TRUE(reached([&] { return stopped; }));
  EXPECT_EQ(etcd(leader), -1);
  EXPECT_NE(leader_seen_by((leader + 1) % 3), leader);
}

} // namespace
} // namespace weir::test
