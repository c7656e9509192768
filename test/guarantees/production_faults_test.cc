// Random faults and changes of the primary on a ProductionCluster. WEIR_FAULTS=SEED:COUNT sets the
// seed and their number; by default each kind occurs once. WEIR_KINDS is a regular expression that
// selects kinds by their whole name. WEIR_PAIR=1 adds a second member. It prints the time without
// writes.
#include <iostream>
#include <random>
#include <regex>

#include "test/support/loss_judge.h"
#include "test/support/production_cluster.h"
#include "test/support/stalled_storage.h"

namespace weir::test {
namespace {

using namespace std::chrono_literals;

class ProductionFaultsTest : public ProductionCluster {
public:
  void crash() {
    cluster_.kill_hard(primary_);
    await_failover();
  }
  void power_cut() {
    cluster_.freeze(primary_);
    await_failover();
  }
  void switchover() {
    sql(primary_, "ALTER SUBSCRIPTION feed DISABLE");
    EXPECT_TRUE(has_text(notice_of("SWITCHOVER TO " + std::to_string(standby_)), "cdc"));
    sql(standby_, "ALTER SUBSCRIPTION feed ENABLE");
    writers_->expect_progress("the switchover");
    const int old = std::exchange(primary_, standby_);
    EXPECT_TRUE(wait_until([&] { return follows(3); })) << "the delayed standby is broken";
    rejoin(old, "--no-start");
  }
  void standby_crash() {
    cluster_.kill_hard(standby_);
    writers_->expect_progress("the loss of a standby");
    cluster_.start(standby_);
  }
  void crash_with_stalled_sender() {
    stall({standby_});
    crash();
  }
  void crash_with_stalled_senders() {
    stall({standby_, other()});
    crash();
  }
  void crash_with_the_best_standby() {
    stall({other()});
    kill_together(primary_, standby_);
    await_log("no standby is promoted");
    cluster_.start(standby_);
    await_failover();
  }
  void crash_without_standbys() {
    kill_together(standby_, other());
    writers_->expect_progress("the loss of all standbys");
    cluster_.kill_hard(primary_);
    restart_without_promotion();
  }
  void crash_with_pgweir() {
    stall({standby_});
    weir_->signal(SIGKILL);
    weir_->wait_end();
    cluster_.kill_hard(primary_);
    expect_soon("its processes exit", [&] { return weir_->processes().empty(); });
    weir_->launch();
    await_failover();
  }
  void crash_just_after_a_failover() {
    cluster_.kill_hard(primary_);
    await_log("has replaced node");
    const int second = is_standby(standby_) ? other() : standby_;
    const int last = second == standby_ ? other() : standby_;
    writers_->expect_progress("the first failover");
    skip_log();
    cluster_.kill_hard(second);
    expect_soon("a verdict", [&] {
      return has_logged("has replaced node") || has_logged("no standby is promoted");
    });
    const bool is_promoted = !is_standby(last);
    rejoin(second, "--before-start");
    rejoin(std::exchange(primary_, is_promoted ? last : second), "--before-start");
    repair_standbys();
  }
  // As systemd restarts it, while a remote archive makes the promotion slow.
  void restart_during_the_promotion() {
    // The old primary would consume its rows: see "What can be lost" in doc/failover.md.
    sql(primary_, "ALTER SUBSCRIPTION feed DISABLE");
    for (const int node : {standby_, other()})
      configure(node, "restore_command", "sleep 1.5; false");
    stall({standby_, other()});
    cluster_.kill_hard(primary_);
    await_log("promoting node");
    cluster_.start(primary_);
    await_log("has replaced node");
    for (const int node : {standby_, other()}) configure(node, "restore_command", "");
    await_failover();
    repair_standbys();
    sql(primary_, "ALTER SUBSCRIPTION feed ENABLE");
  }
  void crash_with_a_recovery_target() {
    const std::string target = "point" + std::to_string(writers_->written());
    restart_with_target(standby_, target);
    sql(primary_, "SELECT pg_create_restore_point('" + target + "')");
    expect_stored("n" + std::to_string(other()));
    writers_->expect_progress("the recovery target");
    cluster_.kill_hard(primary_);
    await_log("has replaced node");
    ASSERT_TRUE(is_standby(standby_));
    restart_with_target(standby_, "");
    await_failover();
    repair_standbys();
  }
  // Another program confirms WAL under the name of the only standby, which is stopped.
  void crash_with_a_foreign_receiver() {
    const std::string name = "n" + std::to_string(standby_);
    cluster_.stop(other());
    expect_stored(name);
    cluster_.stop(standby_);
    const ScopedFolder wal("wal");
    const ChildProcess receiver(wal.command(
        {postgres_bin() + "/pg_receivewal", "--synchronous", "--no-loop", "-D", wal.path(), "-d",
         cluster_.conninfo(primary_, "replicator") + " application_name=" + name}));
    writers_->expect_progress("the foreign receiver");
    expect_stored("");
    cluster_.kill_hard(primary_);
    restart_without_promotion();
  }
  // The only synchronous standby fails with the primary, and returns from an older copy.
  void crash_with_a_restored_standby() {
    namespace fs = std::filesystem;
    const std::string data = cluster_.socket_folder() + "/n" + std::to_string(standby_);
    cluster_.stop(standby_);
    SpawnOptions copy;
    copy.argv = {"/bin/cp", "-a", data, data + ".copy"};
    ASSERT_EQ(run(copy).code, 0);
    cluster_.start(standby_);
    await_health();
    cluster_.stop(other());
    expect_stored("n" + std::to_string(standby_));
    writers_->expect_progress("the copy");
    await_stored_position();
    kill_together(primary_, standby_);
    await_log("no standby is promoted");
    fs::remove_all(data);
    fs::rename(data + ".copy", data);
    cluster_.start(standby_);
    expect_soon("it is up, and refused", [&] {
      const Answer answer = console("PROMOTE NODE " + std::to_string(standby_));
      return bool(has_text(answer.message, "it may lack acknowledged commits"));
    });
    ASSERT_TRUE(is_standby(standby_));
    cluster_.start(other());
    rejoin(primary_, "--before-start");
    repair_standbys();
  }
  // Only the primary gets the higher value, and then one standby.
  void crash_after_a_raised_parameter() {
    const std::string name = "max_locks_per_transaction";
    const std::string value = std::to_string(std::stoi(sql(primary_, "SHOW " + name)) + 1);
    const int forgotten = standby_;
    sql(primary_, "ALTER SUBSCRIPTION feed DISABLE");
    for (int node = 0; node < kNodes; ++node) configure(node, name, value);
    restart(primary_);
    expect_status("detail", "cannot replay");
    restart(other());
    crash_when_armed();
    ASSERT_TRUE(is_standby(forgotten));
    expect_status("warnings", "cannot replay, because its " + name);
    restart(forgotten);
    return_writable();
  }
  void stalled_storage() {
    sql(primary_, "ALTER SUBSCRIPTION feed DISABLE");
    {
      const StalledStorage stall(cluster_.conninfo(primary_, "postgres"));
      expect_status("warnings", "they wait for the disk");
      // The leader judges the command, and each member notices the stall by itself.
      expect_soon("the other member notices it", [&] {
        return peer_ == nullptr ||
               has_text(failover_status(*peer_, "warnings"), "they wait for the disk");
      });
      const Answer promotion = console("PROMOTE NODE " + std::to_string(standby_));
      ASSERT_TRUE(promotion.ok()) << promotion.text();
      writers_->expect_progress("the promotion");
    }
    primary_ = standby_;
    heal_by_timer();
  }
  void link_loss() {
    sql(primary_, "ALTER SUBSCRIPTION feed DISABLE");
    const int old = primary_;
    cluster_.freeze(old);
    await_new_primary();
    cluster_.thaw(old);
    heal_by_timer();
  }
  // If the primary needs more than promote_startup_delay, it returns as a second one.
  void restart_of_all_servers() {
    sql(primary_, "ALTER SUBSCRIPTION feed DISABLE");
    delayed_.stop();
    for (const int node : {standby_, other(), primary_}) cluster_.stop(node);
    await_log(":" + std::to_string(cluster_.port(primary_)) + ") is down");
    for (const int node : {standby_, other(), primary_}) cluster_.start(node);
    start_delayed();
    writers_->expect_progress("the restart");
    for (const int node : {standby_, other()}) {
      if (!is_standby(node)) primary_ = node;
    }
    heal_by_timer();
  }
  void crash_after_a_lost_slot() {
    const std::string slot = sql(standby_, "SHOW primary_slot_name");
    cluster_.stop(standby_);
    expect_stored("n" + std::to_string(other()));
    sql(primary_, "SELECT pg_drop_replication_slot('" + slot + "')");
    cluster_.start(standby_);
    heal_by_timer();
    sql(primary_, "ALTER SUBSCRIPTION feed DISABLE");
    crash_when_armed();
    return_writable();
  }
  void standby_restart() { restart(standby_); }
  void primary_restart() { restart(primary_); }

protected:
  int other() const { return 0 + 1 + 2 - primary_ - standby_; }
  bool follows(int node) const {
    const std::string position = sql(primary_, "SELECT pg_current_wal_flush_lsn()");
    Connection standby(node < kNodes ? cluster_.conninfo(node, "postgres") : delayed_.conninfo());
    const std::string timeline = sql(
        primary_, "SELECT ('x' || left(pg_walfile_name(pg_current_wal_lsn()), 8))::bit(32)::int");
    return standby
               .exec(
                   "SELECT received_tli FROM pg_stat_wal_receiver WHERE status = 'streaming' AND flushed_lsn >= '" +
                   position + "'")
               .value() == timeline;
  }
  void await_health() {
    const auto [first, second] = std::minmax({standby_, other()});
    expect_stored("n" + std::to_string(first) + " n" + std::to_string(second));
    expect_status("automatic_promotion", "armed");
    skip_log();
  }

  int primary_ = 0;
  int standby_ = 1; // the one that the fault concerns
  std::unique_ptr<Writers> writers_;

private:
  void skip_log() {
    log_before_ = weir_->log_size();
    if (peer_ != nullptr) peer_log_before_ = peer_->log_size();
  }
  bool has_logged(const std::string& text) const {
    return weir_->log().find(text, log_before_) != std::string::npos ||
           (peer_ != nullptr && peer_->log().find(text, peer_log_before_) != std::string::npos);
  }
  // Until the status file has the present WAL position as confirmed.
  void await_stored_position() const {
    const auto wanted = std::stoull(sql(primary_, "SELECT pg_current_wal_flush_lsn() - '0/0'"));
    expect_soon("the confirmed position is stored", [&] {
      constexpr std::string_view kLine = "# confirmed: ";
      const std::string file = read_file(weir_->folder() + "/pgpool_status");
      const std::size_t at = file.find(kLine);
      return at != file.npos && std::stoull(file.substr(at + kLine.size())) >= wanted;
    });
  }
  void await_log(const std::string& text) const {
    expect_soon(text, [&] { return has_logged(text); });
  }
  void restart_without_promotion() {
    cluster_.start(standby_);
    cluster_.start(other());
    await_log("no standby is promoted");
    rejoin(primary_, "--before-start");
  }
  void restart_with_target(int node, const std::string& target) {
    configure(node, "recovery_target_name", target);
    cluster_.stop(node);
    cluster_.start(node);
  }
  // Overlapping faults can leave a standby with WAL that the primary lacks.
  void repair_standbys() {
    for (int node = 0; node < kNodes; ++node) {
      if (node == primary_ || wait_until([&] { return follows(node); }, 10s)) continue;
      cluster_.stop(node);
      rejoin(node, "--no-start");
    }
    repair_delayed();
  }
  void stall(const std::vector<int>& standbys) const {
    for (const int node : standbys) stall_sender("n" + std::to_string(node), primary_);
    // With both stalled, no commit may return.
    wait_until([this, before = writers_->written()] { return writers_->went_on(before); }, 500ms);
  }
  void restart(int node) {
    notice_of("DRAIN NODE " + std::to_string(node));
    cluster_.stop(node);
    rejoin(node, "--before-start");
    notice_of("ATTACH NODE " + std::to_string(node));
  }
  void await_new_primary() {
    await_log("has replaced node");
    ASSERT_NE(is_standby(standby_), is_standby(other())) << "exactly one is promoted";
    primary_ = is_standby(standby_) ? other() : standby_;
    writers_->expect_progress("the failover");
  }
  // Judges the status: from the first moment of `armed`, the primary's loss must end in a commit.
  void crash_when_armed() {
    expect_status("automatic_promotion", "armed");
    skip_log();
    crashed_ = primary_;
    cluster_.kill_hard(crashed_);
    await_new_primary();
  }
  // As without the drop-in.
  void return_writable() {
    cluster_.start(crashed_);
    heal_by_timer();
  }
  // The test starts the servers itself, so that they stay its child processes. The timer leaves a
  // delayed standby alone.
  void heal_by_timer() {
    const auto began = std::chrono::steady_clock::now();
    for (int node = 0; node < kNodes; ++node) {
      const auto is_healed = [&] {
        if (follows(node)) return true;
        run_rejoin(cluster_.socket_folder() + "/n" + std::to_string(node), "--no-start", "--auto");
        if (!cluster_.answers(node)) cluster_.start(node);
        return wait_until([&] { return follows(node); }, 2s);
      };
      if (node != primary_) expect_soon("the timer has repaired it", is_healed, 90s);
    }
    const std::chrono::duration<double> taken = std::chrono::steady_clock::now() - began;
    std::printf("healed in %.1f s\n", taken.count());
    sql(primary_, "ALTER SUBSCRIPTION feed ENABLE");
    repair_delayed();
  }
  void await_failover() {
    const int old = primary_;
    ASSERT_NO_FATAL_FAILURE(await_new_primary());
    cluster_.kill_hard(old);
    rejoin(old, "--before-start");
    repair_delayed();
  }
  // It may have received unacknowledged WAL that the new primary lacks.
  void repair_delayed() {
    if (wait_until([&] { return follows(3); }, 10s)) return;
    run_rejoin(delayed_.data(), "--no-start");
    start_delayed();
    // A switchover cannot repoint a standby that pgweir has last seen down.
    expect_soon("the delayed standby is up", [&] {
      return Connection(weir_->conninfo()).exec("SHOW POOL_NODES").rows.at(3).at(3) == "up";
    });
  }
  void rejoin(int node, const std::string& option) {
    run_rejoin(cluster_.socket_folder() + "/n" + std::to_string(node), option);
    cluster_.start(node);
  }
  void run_rejoin(const std::string& data, const std::string& option,
                  const std::string& mode = "") const {
    const ScopedFolder kept("kept");
    SpawnOptions how = kept.command({weir_->binary(), "rejoin", "-D", data, "--bindir",
                                     postgres_bin(), "--keep-in", kept.path(), "--servers-file",
                                     weir_->folder() + "/rejoin.conf", option});
    if (!mode.empty()) how.argv.push_back(mode);
    const Output output = run(how);
    EXPECT_EQ(output.code, 0) << output.out;
  }

  int crashed_ = -1;
  std::size_t log_before_ = 0;
  std::size_t peer_log_before_ = 0;
};

auto all_faults() {
  using Self = ProductionFaultsTest;
  return std::vector<std::pair<const char*, void (Self::*)()>>{
      {"crash", &Self::crash},
      {"power cut", &Self::power_cut},
      {"switchover", &Self::switchover},
      {"crash of a standby", &Self::standby_crash},
      {"crash, one sender stalled", &Self::crash_with_stalled_sender},
      {"crash, both senders stalled", &Self::crash_with_stalled_senders},
      {"crash with the best standby", &Self::crash_with_the_best_standby},
      {"crash without standbys", &Self::crash_without_standbys},
      {"crash with pgweir", &Self::crash_with_pgweir},
      {"crash just after a failover", &Self::crash_just_after_a_failover},
      {"restart during the promotion", &Self::restart_during_the_promotion},
      {"crash with a recovery target", &Self::crash_with_a_recovery_target},
      {"crash with a foreign receiver", &Self::crash_with_a_foreign_receiver},
      {"crash with a restored standby", &Self::crash_with_a_restored_standby},
      {"crash after a raised parameter", &Self::crash_after_a_raised_parameter},
      {"stalled storage", &Self::stalled_storage},
      {"link loss", &Self::link_loss},
      {"restart of all servers", &Self::restart_of_all_servers},
      {"crash after a lost slot", &Self::crash_after_a_lost_slot},
      {"drain of a standby", &Self::standby_restart},
      {"drain of the primary", &Self::primary_restart}};
}

TEST_F(ProductionFaultsTest, no_acknowledged_row_is_lost) {
  auto faults = all_faults();
  if (const char* set = std::getenv("WEIR_KINDS")) {
    const std::regex kinds(set);
    std::erase_if(faults, [&](const auto& fault) { return !std::regex_match(fault.first, kinds); });
    ASSERT_FALSE(faults.empty()) << "WEIR_KINDS matches no kind of fault";
  }
  unsigned seed = 1;
  std::size_t count = faults.size();
  if (const char* set = std::getenv("WEIR_FAULTS"))
    ASSERT_EQ(std::sscanf(set, "%u:%zu", &seed, &count), 2);
  std::mt19937 random(seed);
  if (seed % 2 == 1) sql(0, "ALTER ROLE app RESET synchronous_commit"); // from remote_apply
  await_health();
  writers_ = std::make_unique<Writers>(weir_->conninfo(), "rows", 4, 20ms);
  Writers feed(publisher_.conninfo(), "feed", 1, 50ms);
  sql(0, "CREATE TABLE judged (id int PRIMARY KEY); ALTER TABLE judged OWNER TO app");
  const LossJudge judge(weir_->conninfo(), weir_->conninfo("app", "pgweir"),
                        {cluster_.conninfo(0), cluster_.conninfo(1), cluster_.conninfo(2)});
  for (std::size_t number = 0; number < count && !HasFailure(); ++number) {
    if (number % faults.size() == 0) std::shuffle(faults.begin(), faults.end(), random);
    const auto& [name, fault] = faults[number % faults.size()];
    SCOPED_TRACE(testing::Message() << "seed " << seed << ", fault " << number << ": " << name);
    standby_ = (primary_ + 1 + static_cast<int>(random() % 2)) % kNodes;
    make_background_work(primary_);
    await_health();
    writers_->take_longest_gap();
    (this->*fault)();
    writers_->expect_progress(name);
    EXPECT_EQ(judge.refuted(), 0) << "data_loss = none was false";
    EXPECT_EQ(weir_->log().find("acknowledged commits are missing"), std::string::npos);
    std::cout << name << ": " << writers_->take_longest_gap().count() << " ms" << std::endl;
  }
  ASSERT_FALSE(HasFailure());
  writers_->stop();
  feed.stop();
  expect_value(primary_, "SELECT count(*) FROM feed", std::to_string(feed.written()));
  for (const std::string& server :
       {cluster_.conninfo(primary_, "postgres"), restored(primary_).conninfo("app")}) {
    EXPECT_EQ(writers_->compare(server).substr(0, 500), "") << server;
    EXPECT_EQ(feed.compare(server).substr(0, 500), "") << server;
  }
  EXPECT_GT(judge.upheld(), 0);
  std::printf("%d acknowledged, %d subscribed and %d judged rows\n", writers_->written(),
              feed.written(), judge.upheld());
}

} // namespace
} // namespace weir::test
