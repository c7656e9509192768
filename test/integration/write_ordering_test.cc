// With causal_reads = global, a write counts before another client can learn of it. The writer
// commits and then waits at a gate, so pgweir cannot have read its completion, and replay is
// paused.
#include <gtest/gtest.h>
#include <libpq-fe.h>
#include <sys/socket.h>
#include <sys/types.h>

#include <algorithm>
#include <csignal>
#include <cstddef>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "test/support/cluster.h"
#include "test/support/connection.h"
#include "test/support/pgweir.h"
#include "test/support/process.h"
#include "test/support/replay.h"
#include "test/support/wait.h"

namespace weir::test {
namespace {

// The shared cluster's commits wait for replay by default.
const std::string kLocalCommit = " options='-c synchronous_commit=local'";
const std::string kJobs = "SELECT count(*) FROM ordered.jobs";
const std::string kQuiet = "SELECT count(*) FROM ordered.quiet";
const std::string kAddJob = "INSERT INTO ordered.jobs VALUES (1)";
const std::string kGate = "SELECT pg_advisory_xact_lock_shared(99)";
const std::string kProduce = "CALL ordered.produce()";
const std::string kTryLock = "SELECT pg_try_advisory_xact_lock(1)";
const std::string kOtherWrite = "UPDATE ordered.locks SET id = id";

constexpr const char* kObjects = R"(
CREATE SCHEMA ordered;
CREATE TABLE ordered.jobs (id int);
CREATE TABLE ordered.quiet (id int);
CREATE TABLE ordered.locks (id int PRIMARY KEY); INSERT INTO ordered.locks VALUES (1);
CREATE FUNCTION ordered.lock_row() RETURNS int LANGUAGE sql AS
  'SELECT id FROM ordered.locks FOR UPDATE';
CREATE FUNCTION ordered.lock_key() RETURNS void LANGUAGE plpgsql AS
  'BEGIN PERFORM pg_advisory_xact_lock(1); END';
CREATE PROCEDURE ordered.produce() LANGUAGE plpgsql AS $$ BEGIN
  INSERT INTO ordered.jobs VALUES (1); NOTIFY jobs; COMMIT;
  PERFORM pg_advisory_xact_lock_shared(99);
END $$;
CREATE PROCEDURE ordered.produce_late() LANGUAGE plpgsql AS $$ BEGIN
  PERFORM pg_advisory_xact_lock_shared(98);
  INSERT INTO ordered.jobs VALUES (1); COMMIT;
  PERFORM pg_advisory_xact_lock_shared(99);
END $$)";

void send(Connection& client, const std::string& sql) {
  ASSERT_EQ(PQsendQuery(client.raw(), sql.c_str()), 1) << client.error();
}

void send_pipeline(Connection& client, const std::vector<std::string>& statements) {
  ASSERT_EQ(PQenterPipelineMode(client.raw()), 1);
  for (const std::string& sql : statements)
    PQsendQueryParams(client.raw(), sql.c_str(), 0, nullptr, nullptr, nullptr, nullptr, 0);
  ASSERT_EQ(PQpipelineSync(client.raw()), 1);
}

void await_results(Connection& client) {
  for (;;) {
    const ResultPtr result(PQgetResult(client.raw()));
    if (result == nullptr && PQpipelineStatus(client.raw()) == PQ_PIPELINE_OFF) return;
    if (result == nullptr) continue;
    ASSERT_NE(PQresultStatus(result.get()), PGRES_FATAL_ERROR) << client.error();
    if (PQresultStatus(result.get()) == PGRES_PIPELINE_SYNC) PQexitPipelineMode(client.raw());
  }
}

void await_notification(Connection& listener) {
  expect_soon("a notification", [&] {
    PQconsumeInput(listener.raw());
    const std::unique_ptr<PGnotify, void (*)(void*)> got(PQnotifies(listener.raw()), PQfreemem);
    return got != nullptr;
  });
}

class WriteOrderingTest : public testing::Test {
protected:
  using Step = std::function<void()>;

  WriteOrderingTest() {
    direct_.must(kObjects);
    cluster_.wait_replayed();
  }
  void TearDown() override {
    direct_.exec("SELECT pg_advisory_unlock_all()");
    direct_.exec("DROP SCHEMA ordered CASCADE");
  }

  void start(const std::string& pool_mode, Settings more = {}) {
    more.insert({{"causal_reads", "global"}, {"pool_mode", pool_mode}, {"admin_users", "'app'"}});
    weir_ = std::make_unique<Pgweir>(cluster_, more, Pgweir::Unstarted{});
    weir_->add_file("pgweir.conf", read_file(weir_->config_file()) +
                                       "[databases]\nprim = host=127.0.0.1 dbname=app port=" +
                                       std::to_string(cluster_.port(0)) + "\n* =\n");
    weir_->start();
    reader_ = std::make_unique<Connection>(weir_->conninfo());
    look_up({kJobs, kQuiet, kAddJob, kGate, kTryLock, kOtherWrite});
  }
  Connection connect(const std::string& database = "app") const {
    return Connection(weir_->conninfo("app", database) + kLocalCommit);
  }
  // A statement with unknown names would count as a write to all tables.
  void look_up(const std::vector<std::string>& statements) {
    for (const std::string& sql : statements) {
      expect_soon("the lookup of " + sql, [&] {
        const Row route = reader_->exec("SHOW ROUTE $route$" + sql + "$route$").rows.at(0);
        return route.at(6).value_or("").find("not known") == std::string::npos;
      });
    }
  }
  void await_gate() {
    expect_soon("the writer waits", [&] {
      return direct_.value("SELECT count(*) FROM pg_locks WHERE NOT granted") == "1";
    });
  }
  void await_commit(const std::string& jobs_before) {
    expect_soon("the commit", [&] { return direct_.value(kJobs) != jobs_before; });
  }
  bool reads_on_standby(const std::string& sql) { return weir_->node_of(*reader_, sql) > 0; }
  // Standbys serve the read although a client keeps doing that.
  void expect_offloading_despite(Connection& client, const std::string& cue,
                                 const std::string& read) {
    expect_soon("a standby serves " + read, [&] {
      client.must(cue);
      return reads_on_standby(read);
    });
  }
  pid_t child_of(const Connection& client) const { return child_of(PQbackendPID(client.raw())); }
  pid_t child_of(int login_id) const {
    const Answer clients = Connection(weir_->conninfo("app", "pgweir")).exec("SHOW CLIENTS");
    const auto cell = [&](const Row& row, const std::string& column) {
      const auto at = std::ranges::find(clients.columns, column) - clients.columns.begin();
      return std::stoi(row.at(static_cast<std::size_t>(at)).value_or("0"));
    };
    for (const Row& row : clients.rows) {
      if (cell(row, "id") == login_id) return cell(row, "child");
    }
    return 0;
  }
  // To the reader's child or another one. Only session pooling spreads a few clients.
  Connection connect_to_child(bool of_reader) const {
    std::vector<Connection> tried;
    expect_soon("a client of that child", [&] {
      tried.push_back(connect());
      return (child_of(tried.back()) == child_of(*reader_)) == of_reader;
    });
    return std::move(tried.back());
  }

  // `write` starts a write that commits a job and then waits at the gate. The reader may miss the
  // job until `learn` has run.
  void expect_ordered(Connection& writer, const Step& write, const Step& learn) {
    ASSERT_TRUE(weir_->reaches_standby(*reader_, kJobs));
    const std::string before = direct_.value(kJobs);
    direct_.must("SELECT pg_advisory_lock(99)");
    const PausedReplay paused(cluster_);
    write();
    await_commit(before);
    await_gate();
    learn();
    EXPECT_EQ(reader_->value(kJobs), direct_.value(kJobs));
    direct_.must("SELECT pg_advisory_unlock(99)");
    await_results(writer);
  }

  Cluster& cluster_ = Cluster::shared();
  Connection direct_{cluster_.conninfo(0) + kLocalCommit};
  std::unique_ptr<Pgweir> weir_;
  std::unique_ptr<Connection> reader_;
};

TEST_F(WriteOrderingTest, a_notification_follows_the_write) {
  for (const bool shared : {true, false}) {
    SCOPED_TRACE(shared);
    start(shared ? "transaction" : "session", {{"shared_listen", shared ? "on" : "off"}});
    Connection writer = connect();
    Connection listener = shared ? connect() : connect_to_child(false);
    listener.must("LISTEN jobs");
    look_up({kProduce});
    expect_ordered(
        writer, [&] { send(writer, kProduce); }, [&] { await_notification(listener); });
  }
}

TEST_F(WriteOrderingTest, every_kind_of_lock_follows_the_write) {
  start("transaction");
  Connection writer = connect();
  Connection learner = connect();
  const std::vector<std::string> locks = {"SELECT pg_advisory_lock(1)",
                                          "SELECT pg_try_advisory_lock(1)",
                                          kTryLock,
                                          "SELECT ordered.lock_key()",
                                          "SELECT ordered.lock_row()",
                                          "SELECT * FROM ordered.locks FOR UPDATE SKIP LOCKED",
                                          "LOCK TABLE ordered.locks",
                                          kOtherWrite,
                                          "INSERT INTO ordered.locks VALUES (1)"};
  look_up(locks);
  look_up({kProduce});
  for (const std::string& lock : locks) {
    SCOPED_TRACE(lock);
    learner.must("BEGIN");
    const auto learn = [&] {
      EXPECT_TRUE(reads_on_standby(kJobs)); // no client can know of the job yet
      EXPECT_EQ(learner.exec(lock).sqlstate, lock.starts_with("INSERT") ? "23505" : "");
      EXPECT_EQ(reader_->value(kJobs), direct_.value(kJobs));
      learner.must("ROLLBACK");
    };
    expect_ordered(
        writer, [&] { send(writer, kProduce); }, learn);
  }
}

TEST_F(WriteOrderingTest, every_way_to_commit_and_continue_is_covered) {
  start("transaction");
  Connection writer = connect();
  Connection entry = connect("prim");
  Connection learner = connect();
  const std::string block =
      "DO 'BEGIN " + kAddJob + "; COMMIT; PERFORM pg_advisory_xact_lock_shared(99); END'";
  const std::string oversize = "COMMIT; " + kGate + " -- " + std::string(100'000, 'x');
  const auto begin = [&] {
    writer.must("BEGIN");
    writer.must(kAddJob);
  };
  const auto check = [&](const char* name, Connection& client, const Step& write) {
    SCOPED_TRACE(name);
    look_up({kTryLock, kJobs}); // some of the writes invalidate the catalog cache
    expect_ordered(client, write, [&] { learner.must(kTryLock); });
  };
  check("first use", writer, [&] { send(writer, kProduce); });
  check("DO", writer, [&] { send(writer, block); });
  check("query string", writer, [&] { send(writer, "BEGIN; " + kAddJob + "; COMMIT; " + kGate); });
  check("asynchronous", writer, [&] {
    begin();
    send(writer, "SET LOCAL synchronous_commit = off; COMMIT AND CHAIN; " + kGate + "; COMMIT");
  });
  check("oversize", writer, [&] {
    begin();
    send(writer, oversize);
  });
  check("pipeline", writer, [&] { send_pipeline(writer, {"BEGIN", kAddJob, "COMMIT", kGate}); });
  check("two-phase", writer, [&] {
    direct_.must("BEGIN; " + kAddJob + "; PREPARE TRANSACTION 'ordered'");
    send_pipeline(writer, {"COMMIT PREPARED 'ordered'", kGate});
  });
  check("host=", entry, [&] { send(entry, kProduce); });
}

TEST_F(WriteOrderingTest, a_single_statement_counts_while_its_child_is_stopped) {
  start("session");
  Connection writer = connect_to_child(false);
  const std::string insert = "INSERT INTO ordered.jobs SELECT 1 FROM (" + kGate + ") gate";
  look_up({insert});
  const pid_t child = child_of(writer);
  ASSERT_GT(child, 0);
  ASSERT_TRUE(weir_->reaches_standby(*reader_, kJobs));
  direct_.must("SELECT pg_advisory_lock(99)");
  send(writer, insert);
  await_gate();
  // It cannot commit before its end, so writes to other tables soon stop counting as cues.
  Connection learner = connect_to_child(true);
  expect_offloading_despite(learner, kOtherWrite, kJobs);

  const PausedReplay paused(cluster_);
  ::kill(child, SIGSTOP);
  direct_.must("SELECT pg_advisory_unlock(99)");
  await_commit("0");
  learner.must(kTryLock);
  EXPECT_EQ(reader_->value(kJobs), "1");
  ::kill(child, SIGCONT);
  await_results(writer);
}

TEST_F(WriteOrderingTest, long_writes_leave_other_reads_on_standbys) {
  start("transaction");
  Connection writer = connect();
  Connection learner = connect();
  ASSERT_TRUE(weir_->reaches_standby(*reader_, kQuiet));
  direct_.must("SELECT pg_advisory_lock(99)");
  send(writer, kProduce); // its first use marks the whole database until the lookup
  await_gate();
  expect_offloading_despite(learner, kTryLock, kQuiet);
  EXPECT_TRUE(weir_->reaches_standby(*reader_, kJobs));
  direct_.must("SELECT pg_advisory_unlock(99)");
  await_results(writer);

  writer.must("BEGIN");
  writer.must(kAddJob);
  expect_offloading_despite(learner, kTryLock, kJobs);
  writer.must("ROLLBACK");
}

TEST_F(WriteOrderingTest, a_write_counts_after_its_client_or_its_child_is_gone) {
  for (const bool child_dies : {false, true}) {
    SCOPED_TRACE(child_dies);
    start("session");
    auto writer = std::make_unique<Connection>(connect_to_child(false));
    look_up({"CALL ordered.produce_late()"});
    const pid_t child = child_of(*writer);
    ASSERT_GT(child, 0);
    direct_.must("SELECT pg_advisory_lock(98), pg_advisory_lock(99)");
    send(*writer, "CALL ordered.produce_late()");
    await_gate();
    if (child_dies) {
      ::kill(child, SIGKILL);
      expect_soon("the child's end", [&] { return weir_->logged("was terminated by signal"); });
    } else {
      const linger reset{1, 0};
      ::setsockopt(writer->socket(), SOL_SOCKET, SO_LINGER, &reset, sizeof reset);
      const int id = PQbackendPID(writer->raw());
      writer.reset();
      expect_soon("the client's end", [&] { return child_of(id) == 0; });
    }
    ASSERT_TRUE(weir_->reaches_standby(*reader_, kJobs));
    Connection learner = connect();
    {
      const PausedReplay paused(cluster_);
      const std::string before = direct_.value(kJobs);
      direct_.must("SELECT pg_advisory_unlock(98)");
      await_commit(before);
      learner.must(kTryLock);
      EXPECT_EQ(reader_->value(kJobs), direct_.value(kJobs));
    }
    direct_.must("SELECT pg_advisory_unlock(99)");
    // The unit test shows that a dead child's marks end, which takes seconds.
    if (!child_dies) expect_offloading_despite(learner, kTryLock, kJobs);
  }
}

} // namespace
} // namespace weir::test
