// etcd's command line, and what its last lines mean (as 3.4.23 wrote them).
#include "watchdog/etcd_member/member_process.h"

#include <gtest/gtest.h>

namespace weir::watchdog {
namespace {

using Cause = MemberEnd::Cause;

TEST(MemberProcess, LastLinesTellTheCause) {
  struct Case {
    int code;
    std::vector<std::string> lines;
    Cause cause;
    std::string_view says;
  };
  const std::string full =
      R"({"level":"fatal","caller":"backend/batch_tx.go:248","msg":"failed to commit tx","error":"write d0/member/snap/db: no space left on device","stacktrace":"x"})";
  const std::string taken =
      R"({"level":"fatal","msg":"discovery failed","error":"listen tcp 0.0.0.0:23020: bind: address already in use","stacktrace":"x"})";
  const std::string crc =
      R"({"level":"fatal","msg":"discovery failed","error":"walpb: crc mismatch","stacktrace":"x"})";
  const std::string again =
      R"({"level":"fatal","msg":"discovery failed","error":"member 3b02 has already been bootstrapped","stacktrace":"x"})";
  const std::string database =
      R"({"level":"panic","msg":"failed to open database","path":"d1/member/snap/db","error":"invalid database","stacktrace":"x"})";
  const std::string chatter =
      R"({"level":"error","msg":"something went wrong and was mended","error":"checks"})";
  const std::vector<Case> all{
      {1,
       {full},
       Cause::DiskFull,
       "disk that holds the etcd directory is full: write d0/member/snap/db: no space left on device"},
      {1, {taken}, Cause::AddressTaken, "cannot listen"},
      {1, {crc}, Cause::Damaged, "local etcd data is damaged: walpb: crc mismatch"},
      {1, {again}, Cause::Damaged, "has already been bootstrapped"},
      {2, {database, "panic: failed to open database"}, Cause::Damaged, "invalid database"},
      {2,
       {"panic: cannot use none as id", "", "goroutine 1 [running]:"},
       Cause::Damaged,
       "cannot use none as id"},
      {1, {chatter, taken}, Cause::AddressTaken, "address already in use"},
      {0, {}, Cause::Removed, "removed the local etcd"},
      {127, {}, Cause::NoProgram, "etcd-server"},
      {-1, {}, Cause::Other, "etcd has exited"},
      {1, {chatter}, Cause::Other, "etcd has exited: checks"},
  };
  for (const Case& it : all) {
    const MemberEnd end = judge_member_end(it.code, it.lines, false);
    EXPECT_EQ(end.cause, it.cause) << end.text;
    EXPECT_NE(end.text.find(it.says), std::string::npos) << end.text;
  }
  // It was of use until now: only its next start can tell that the data are damaged.
  EXPECT_EQ(judge_member_end(2, {"panic: something"}, true).cause, Cause::Other);
  EXPECT_EQ(judge_member_end(1, {full}, true).cause, Cause::DiskFull);
}

TEST(MemberProcess, TheComplaintSurvivesTheTextThatFollowsIt) {
  struct Case {
    std::vector<std::string> output;
    std::string_view reason;
  };
  const std::string info = R"({"level":"info","msg":"Running: "})";
  const std::string earlier = R"({"level":"error","msg":"an earlier error"})";
  for (const Case& it : std::vector<Case>{
           {{"flag provided but not defined: -x", "Usage:", ""},
            "flag provided but not defined: -x"},
           {{"2026-01-01 10:00:00.1 E | rafthttp: request ignored", "",
             "fatal error: out of memory", ""},
            "fatal error: out of memory"},
           {{info, R"({"level":"warn","msg":"failed to verify flags","error":"bad \"x\" here"})",
             info},
            R"(bad \"x\" here)"},
           {{"2026-01-01 C | etcdmain: bad", "2026-01-01 W | pkg: later"},
            "2026-01-01 C | etcdmain: bad"},
           {{R"({"level":"fatal","error":"cut short \)"}, "cut short \\"}}) {
    std::vector<std::string> lines;
    for (int i = 0; i < 100; ++i) keep_member_line(lines, earlier);
    for (const std::string& line : it.output) keep_member_line(lines, line);
    if (it.output.back().empty()) {
      for (int i = 0; i < 300; ++i) keep_member_line(lines, "  --name 'default'");
    }
    EXPECT_EQ(lines.size(), 40U);
    EXPECT_EQ(judge_member_end(2, lines, false).text, "etcd has exited: " + std::string(it.reason));
    EXPECT_EQ(judge_member_end(-1, lines, false).text, "etcd has exited");
  }
}

TEST(MemberProcess, OnlyAFullDiskPausesForMoreThanFiveSeconds) {
  struct Case {
    int previous;
    Cause cause;
    int next;
  };
  for (const Case& it : std::vector<Case>{{0, Cause::Other, 500},
                                          {500, Cause::Other, 1000},
                                          {4000, Cause::Other, 5000},
                                          {5000, Cause::AddressTaken, 5000},
                                          {30000, Cause::Other, 5000},
                                          {0, Cause::DiskFull, 5000},
                                          {5000, Cause::DiskFull, 10000},
                                          {20000, Cause::DiskFull, 30000}}) {
    EXPECT_EQ(restart_pause(Milliseconds{it.previous}, it.cause).count(), it.next) << it.previous;
  }
}

TEST(MemberProcess, CommandNamesMembersByTheirPlace) {
  MemberLaunch launch;
  launch.name = "1.0-aa";
  launch.data_folder = "/a folder/data";
  launch.listen_address = "::";
  launch.peer_url = "http://b:9000";
  launch.client_url = "http://b:9001";
  launch.peer_port = 9000;
  launch.client_port = 9001;
  EXPECT_EQ(member_command(launch, {}).find("--initial-cluster"), std::string::npos);
  launch.cluster = {{255, "0.0-aa", {"http://a:9000"}, {}},
                    {7, "", {"http://b:9000"}, {}},
                    {0xabc, "", {"http://c:9000"}, {}}};
  launch.token = "0-aa";
  launch.existing = true;
  const std::string line = member_command(launch, {});
  EXPECT_NE(
      line.find("--initial-cluster '0.0-aa=http://a:9000,1.0-aa=http://b:9000,abc=http://c:9000'"),
      std::string::npos)
      << line;
  EXPECT_NE(line.find("--initial-cluster-state 'existing'"), std::string::npos);
  EXPECT_NE(
      line.find("--listen-peer-urls 'http://[::]:9000' --listen-client-urls 'http://[::]:9001'"),
      std::string::npos);
  EXPECT_NE(line.find("--data-dir '/a folder/data'"), std::string::npos);
  EXPECT_EQ(line.find("cert"), std::string::npos);
  launch.tls_folder = "/tls";
  for (const char* option :
       {" --client-cert-auth", " --peer-client-cert-auth", "--cert-file '/tls/machine.pem'",
        "--peer-trusted-ca-file '/tls/authority.pem'"}) {
    EXPECT_NE(member_command(launch, {}).find(option), std::string::npos) << option;
  }
}

TEST(MemberProcess, FlagsDependOnTheVersion) {
  struct Case {
    const char* output;
    bool experimental_prefix;
    bool max_snapshots;
  };
  MemberLaunch launch;
  launch.tls_folder = "/tls";
  for (const Case& it : std::vector<Case>{
           {"etcd Version: 3.4.23\nGit SHA: Not provided\nGo Version: go1.19.8\n", true, true},
           {"a warning\netcd Version: 3.5.16\n", true, true},
           {"etcd Version: 3.6.0-rc.5\n", false, true},
           {"etcd Version: 3.7.1\n", false, true},
           {"etcd Version: 3.8.0-alpha.0\n", false, false},
           {"etcd Version: 3.10.0\n", false, false},
           {"etcd Version: 4.0.0\n", false, false},
           {"etcd Version: 3", false, false},
           {"etcd Version: 3.", false, false},
           {"", false, false}}) {
    const std::string line = member_command(launch, parse_etcd_version(it.output));
    const auto has = [&](const char* flag) { return line.find(flag) != std::string::npos; };
    EXPECT_EQ(has(" --experimental-peer-skip-client-san"), it.experimental_prefix) << it.output;
    EXPECT_EQ(has(" --peer-skip-client-san"), !it.experimental_prefix) << it.output;
    EXPECT_EQ(has(" --max-snapshots"), it.max_snapshots) << it.output;
  }
}

} // namespace
} // namespace weir::watchdog
