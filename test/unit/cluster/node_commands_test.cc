// Which command is run for what, with what in it, and that they come one after the other.
#include "cluster/scripts/node_commands.h"

#include <gtest/gtest.h>

#include <string>

#include "test/unit/parent/scratch_file.h"

namespace weir::cluster {
namespace {

config::Config cluster() {
  config::Config config;
  config.backends.resize(3);
  for (std::size_t id = 0; id < 3; ++id) {
    config.backends[id].hostname = "db" + std::to_string(id);
    config.backends[id].port = 5432 + static_cast<std::int64_t>(id);
    config.backends[id].data_directory = id == 1 ? "/data one" : "/data";
  }
  return config;
}

TEST(NodeCommand, TheSpecialFormGoesBefore) {
  config::Config config = cluster();
  EXPECT_FALSE(NodeCommands::has(config, NodeEvent::PrimaryLost));
  config.failover_command = "both";
  config.failback_command = "back";
  config.follow_primary_command = "follow";
  config.failover_command_timeout = 7;
  config.follow_primary_command_timeout = 8;
  EXPECT_EQ(node_command(config, NodeEvent::PrimaryLost).line, "both");
  EXPECT_EQ(node_command(config, NodeEvent::StandbyLost).line, "both");
  EXPECT_EQ(node_command(config, NodeEvent::StandbyLost).limit, std::chrono::seconds(7));
  EXPECT_EQ(node_command(config, NodeEvent::Attached).line, "back");
  EXPECT_EQ(node_command(config, NodeEvent::Follow).line, "follow");
  EXPECT_EQ(node_command(config, NodeEvent::Follow).limit, std::chrono::seconds(8));
  config.primary_failover_command = "primary";
  EXPECT_EQ(node_command(config, NodeEvent::PrimaryLost).line, "primary");
  EXPECT_EQ(node_command(config, NodeEvent::StandbyLost).line, "both");
  config.standby_failover_command = "standby";
  EXPECT_EQ(node_command(config, NodeEvent::StandbyLost).name, "standby_failover_command");
}

TEST(NodeCommand, HasTheLettersOfPgpool) {
  const config::Config config = cluster();
  const char* const all = "%d %h %p %D | %m %H %r %R | %M | %P %N %S | %%";
  EXPECT_EQ(command::expand(all, node_placeholders(config, {1, 2, 0, 0})).value(),
            "1 db1 5433 '/data one' | 2 db2 5434 /data | 0 | 0 db0 5432 | %");
  EXPECT_EQ(command::expand(all, node_placeholders(config, {0, -1, 0, 0})).value(),
            R"(0 db0 5432 /data | -1 "" "" "" | 0 | 0 db0 5432 | %)");
}

class NodeCommandsTest : public testing::Test {
protected:
  std::string written() const { return scratch_.read("written"); }
  const ScratchDirectory scratch_;
  const std::string path_ = scratch_.path("written");
  EventLoop loop_;
};

TEST_F(NodeCommandsTest, OfOneKindOneAfterTheOtherAndOfSeveralAtOnce) {
  config::Config config = cluster();
  config.follow_primary_command =
      "echo begin %d to %m >> " + path_ + "; sleep 0.1; echo end %d >> " + path_;
  config.failback_command = "exit 3";
  NodeCommands commands(loop_);
  bool failed = false;
  commands.run(NodeEvent::Attached, {1, 0, 0, 0}, config, [&](const Status& ended) {
    failed = !ended;
    EXPECT_EQ(written().find("end 1"), std::string::npos) << "another kind is not waited for";
  });
  commands.run(NodeEvent::Follow, {0, 2, 0, 0}, config);
  commands.run(NodeEvent::Follow, {1, 2, 0, 0}, config, [&](const Status&) { loop_.stop(); });
  EXPECT_EQ(written().find("end"), std::string::npos) << "nothing is waited for";
  loop_.run();
  EXPECT_TRUE(failed);
  EXPECT_EQ(written(), "begin 0 to 2\nend 0\nbegin 1 to 2\nend 1\n");
}

TEST_F(NodeCommandsTest, OneThatHangsIsKilledAndTheNextRuns) {
  config::Config config = cluster();
  config.failover_command_timeout = 1;
  config.standby_failover_command = "echo %d >> " + path_ + "; [ %d = 2 ] || sleep 1000";
  NodeCommands commands(loop_);
  std::string problem;
  commands.run(NodeEvent::StandbyLost, {1, 0, 0, 0}, config,
               [&](const Status& ended) { problem = ended ? "" : ended.error().message; });
  commands.run(NodeEvent::StandbyLost, {2, 0, 0, 0}, config, [&](const Status& ended) {
    EXPECT_TRUE(ended.has_value());
    loop_.stop();
  });
  loop_.run();
  EXPECT_NE(problem.find("took longer than 1 s"), std::string::npos) << problem;
  EXPECT_EQ(written(), "1\n2\n");
}

TEST_F(NodeCommandsTest, WithoutACommandItHasEnded) {
  NodeCommands commands(loop_);
  int ended = 0;
  commands.run(NodeEvent::StandbyLost, {1, 0, 0, 0}, cluster(),
               [&](const Status& status) { ended += status ? 1 : 0; });
  commands.run(NodeEvent::Follow, {1, 2, 0, 0}, cluster(), [&](const Status&) { loop_.stop(); });
  EXPECT_EQ(ended, 0) << "never at once";
  loop_.run();
  EXPECT_EQ(ended, 1);
}

} // namespace
} // namespace weir::cluster
