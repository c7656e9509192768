// Random faults, restored copies, outside promotions and commands without FORCE, with each kind of
// file. No acknowledged row, change of a logical slot or row of a subscription may be lost.
// WEIR_FAULTS=SEED:COUNT sets the seed and the events for each file; the default is 1:8.
#include <fmt/format.h>

#include <filesystem>
#include <random>

#include "test/support/extra_server.h"
#include "test/support/replication_fixture.h"
#include "test/support/writers.h"

namespace weir::test {
namespace {

using namespace std::chrono_literals;

struct File {
  const char* name;
  Settings settings;
  bool has_logical = false; // a slot, which keeps node 0 the primary, and a subscription
};

class OperatorFaults : public ReplicationFixture, public testing::WithParamInterface<File> {
protected:
  int any_standby() { return (primary_ + 1 + static_cast<int>(random_() % 2)) % kNodes; }

  // None of them may lose a row, whatever the state of the cluster.
  void run_any_commands() {
    for (int count = 0; count < 3; ++count) {
      const std::string node = std::to_string(random_() % kNodes);
      const std::array<std::string, 5> commands{"PROMOTE NODE ", "ATTACH NODE ", "DETACH NODE ",
                                                "SWITCHOVER TO ", "pcp_promote_node "};
      const std::string& command = commands.at(random_() % commands.size());
      const std::string reply = command.starts_with("pcp")
                                    ? run_pcp(*weir_, {"pcp_promote_node", node}).out
                                    : console(command + node).text();
      std::printf("  %s%s: %.100s\n", command.c_str(), node.c_str(), reply.c_str());
    }
  }
  void start_stopped_servers() {
    for (int node = 0; node < kNodes; ++node) {
      if (!cluster_.answers(node)) cluster_.start(node);
    }
  }
  // Returns when the standby lacks acknowledged rows.
  int leave_behind() {
    const int node = any_standby();
    // pgweir creates the slot that a standby names when it points it to a new primary.
    stop_streaming(node, "missing_" + std::to_string(++stalls_));
    writers_->expect_progress("a standby has stopped streaming");
    return node;
  }
  // Without synchronous mode, nobody could know of a commit that a crash has kept from the
  // standbys.
  void stop_primary() {
    const bool is_synchronous = failover_status(*weir_, "data_loss") == "none";
    is_synchronous ? cluster_.kill_hard(primary_) : cluster_.stop(primary_);
    expect_soon("the primary is missed", [&] { return shown(*weir_, primary_, "status") != "up"; });
  }
  void lose_status_file() {
    weir_->stop();
    std::filesystem::remove(weir_->folder() + "/pgpool_status");
    weir_->start();
  }
  void promote_outside() {
    console("PAUSE FAILOVER");
    const int next = any_standby();
    cluster_.stop(primary_);
    cluster_.promote(next);
    configure(next, "synchronous_standby_names", "");
    writers_->expect_progress("another tool's failover, without an operator");
    console("RESUME FAILOVER");
  }
  void inject(unsigned kind) {
    std::printf("event %u, with node %d as the primary\n", kind, primary_);
    if (kind == 1 || kind == 2) {
      const int behind = leave_behind();
      stop_primary();
      if (kind == 2) cluster_.promote(behind); // like a restored copy that opens for writes
    }
    if (kind == 3) lose_status_file();
    if (kind == 4 && !GetParam().has_logical) promote_outside();
    if (kind == 5) cluster_.kill_hard(any_standby());
    run_any_commands();
  }

  // As an operator would, without FORCE.
  void repair() {
    start_stopped_servers();
    expect_soon(
        "pgweir has a primary",
        [this] {
          for (int node = 0; node < kNodes; ++node) {
            if (shown(*weir_, node, "reason") == "it is detached")
              console("ATTACH NODE " + std::to_string(node));
          }
          const std::string port =
              Connection(weir_->conninfo()).exec("/*pgweir: primary*/ SHOW port").value();
          for (int node = 0; node < kNodes; ++node) {
            if (port == std::to_string(cluster_.port(node))) primary_ = node;
          }
          return shown(*weir_, primary_, "status") == "up" && !is_standby(primary_);
        },
        60s);
    configure(primary_, "primary_slot_name", "");
    for (int node = 0; node < kNodes; ++node) {
      const std::string streams =
          fmt::format("SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming' AND "
                      "application_name = 'n{}'",
                      node);
      if (node != primary_ && feed_ && !is_standby(node)) save_strayed_rows(node);
      if (node != primary_ && sql(primary_, streams) == "0") cluster_.rebuild(node, primary_);
      console("ATTACH NODE " + std::to_string(node));
    }
    for (int node = 0; node < kNodes; ++node)
      expect_soon("the node is in use", [&] { return shown(*weir_, node, "reason").empty(); });
    writers_->expect_progress("the repair");
  }

  void start_logical() {
    publisher_.initdb();
    publisher_.start({"wal_level=logical"});
    Connection(publisher_.conninfo())
        .must("CREATE TABLE feed (id text); CREATE TABLE plain (id int, v int); "
              "CREATE PUBLICATION feed FOR TABLE feed");
    sql(0, "CREATE TABLE feed (id text)");
    sql(0, "CREATE SUBSCRIPTION feed CONNECTION '" + publisher_.conninfo() +
               "' PUBLICATION feed WITH (copy_data = off)");
    sql(0, "SELECT pg_create_logical_replication_slot('cdc', 'test_decoding')");
    feed_.emplace(publisher_.conninfo(), "feed", 1, 50ms);
  }
  // Any writable copy consumes the publisher's slot, and no proxy can prevent that.
  void save_strayed_rows(int node) {
    Connection copy(cluster_.conninfo(node, "postgres"));
    copy.must("SET synchronous_commit = local; ALTER SUBSCRIPTION feed DISABLE");
    expect_value(node, "SELECT count(pid) FROM pg_stat_subscription", "0");
    for (const Row& row : copy.exec("SELECT id FROM feed").rows) strayed_.push_back(row);
  }
  void judge_logical() {
    feed_->stop();
    Connection(publisher_.conninfo()).must("INSERT INTO feed VALUES ('last')");
    expect_value(primary_, "SELECT count(*) FROM feed WHERE id = 'last'", "1");
    std::string values = "('last')";
    for (const Row& row : strayed_) values += ", ('" + row.at(0).value_or("") + "')";
    sql(primary_, "INSERT INTO feed VALUES " + values + " EXCEPT TABLE feed");
    EXPECT_EQ(feed_->compare(cluster_.conninfo(primary_, "postgres")), "");
    EXPECT_EQ(sql(primary_, "SELECT count(*) FROM pg_logical_slot_peek_changes('cdc', NULL, NULL) "
                            "WHERE data LIKE 'table public.rows: INSERT%'"),
              sql(primary_, "SELECT count(*) FROM rows"));
  }

  std::mt19937 random_;
  int primary_ = 0;
  int stalls_ = 0;
  std::vector<Row> strayed_; // the subscription's rows on copies that were promoted by mistake
  ExtraServer publisher_;
  std::optional<Writers> writers_;
  std::optional<Writers> feed_;
};

TEST_P(OperatorFaults, nothing_is_lost_without_force) {
  unsigned seed = 1;
  int count = 8;
  if (const char* set = std::getenv("WEIR_FAULTS"))
    ASSERT_EQ(std::sscanf(set, "%u:%d", &seed, &count), 2);
  random_.seed(seed + static_cast<unsigned>(std::string_view(GetParam().name).size()));
  sql(0, "CREATE TABLE rows (id text); ALTER TABLE rows OWNER TO app");
  if (GetParam().has_logical) start_logical();
  Settings settings = GetParam().settings;
  settings.insert({"query_wait_timeout", "2"});
  start(settings);
  writers_.emplace(weir_->conninfo(), "rows", 2, 20ms);
  writers_->expect_progress("the start");
  for (int event = 0; event < count && !HasFailure(); ++event) {
    SCOPED_TRACE(testing::Message() << "seed " << seed << ", event " << event);
    inject(static_cast<unsigned>(random_() % 6));
    repair();
  }
  writers_->stop();
  EXPECT_EQ(writers_->compare(cluster_.conninfo(primary_)), "");
  if (GetParam().has_logical) judge_logical();
  std::printf("%d acknowledged rows\n", writers_->written());
}
INSTANTIATE_TEST_SUITE_P(
    files, OperatorFaults,
    testing::Values(File{"plain", {{"auto_promote", ""}}}, File{"auto", {{"auto_promote", "on"}}},
                    File{"pgpool", {{"dialect", "pgpool"}, {"auto_promote", ""}}},
                    File{"logical", {{"auto_promote", "on"}}, true}),
    [](const auto& file) { return file.param.name; });

} // namespace
} // namespace weir::test
