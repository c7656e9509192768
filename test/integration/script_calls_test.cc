// The failover and follow commands get the calls that Pgpool-II 4.3.5 makes.
#include "test/support/node_fixture.h"

namespace weir::test {
namespace {

class ScriptCallsTest : public NodeFixture {
protected:
  // `action` follows the recording in the failover command.
  void start_recording(const std::string& action) {
    const std::string record = " %d %m %M %P >> " + file_;
    start({{"auto_promote", "off"},
           {"backend_promote_priority2", "0"},
           {"failover_command", "'echo failover" + record + action + "'"},
           {"follow_primary_command", "'echo follow" + record + "'"}});
  }
  void expect_calls(const std::string& calls) {
    expected_ += calls;
    expect_soon("the calls", [&] { return read_file(file_).size() >= expected_.size(); });
    EXPECT_EQ(read_file(file_), expected_);
  }

  const std::string file_ = cluster_.socket_folder() + "/calls";
  std::string expected_;
};

TEST_F(ScriptCallsTest, a_switchover_then_the_loss_of_every_node) {
  start_recording("");
  ASSERT_TRUE(console("SWITCHOVER TO 2").ok());
  expect_calls("failover 0 2 0 0\nfollow 0 2 0 0\nfollow 1 2 0 0\n");
  cluster_.kill_hard(1);
  expect_calls("failover 1 2 1 2\n");
  cluster_.kill_hard(2);
  expect_calls("failover 2 -1 2 2\n");
}

TEST_F(ScriptCallsTest, the_command_promotes_when_the_primary_is_detached) {
  start_recording("; " + postgres_bin() +
                  "/psql -h %H -p %r -U postgres -c \"SELECT pg_promote()\"");
  ASSERT_TRUE(console("DETACH NODE 0").ok());
  expect_calls("failover 0 1 0 0\nfollow 0 1 0 0\nfollow 2 1 0 0\n");
  EXPECT_TRUE(weir_->logged("failover_command for node 0 finished with exit code 0"));
}

} // namespace
} // namespace weir::test
