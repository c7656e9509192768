// What lets `pgweir rejoin --before-start` change a server, and how it logs in.
#include <gtest/gtest.h>

#include "test/support/rejoin_fixture.h"

namespace weir::test {
namespace {

using namespace rejoining;

class RejoinEvidenceTest : public RejoinFixture {
protected:
  void expect_marks(int node, const std::string& names) const {
    expect_soon("the marks are " + names, [&] {
      return sql(node, "SELECT coalesce(string_agg(slot_name, ' '), '') FROM pg_replication_slots "
                       "WHERE restart_lsn IS NULL") == names;
    });
  }
  Output with_login(int node, const std::string& login, const Words& options = {}) const {
    return run(
        rejoin_command(data(node), servers_of(cluster_) + " user=weir_rejoin " + login, options));
  }
  const Words at_start_{"--before-start", "--wait", "0"};
};

TEST_F(RejoinEvidenceTest, the_working_primary_starts_unchanged_beside_a_promoted_standby) {
  cluster_.stop(2);
  Pgweir weir(cluster_, {{"recovery_user", "'postgres'"}, {"auto_promote", "off"}});
  sql(1, "ALTER SYSTEM SET primary_conninfo = ''");
  sql(1, "SELECT pg_reload_conf()");
  cluster_.wait_streaming(0);
  sql(0, "INSERT INTO events VALUES ('real')");
  sql(1, "SELECT pg_create_physical_replication_slot('pgweir_primary_1')");
  cluster_.promote(1);
  expect_marks(1, "pgweir_rejected_2");
  weir.stop();
  cluster_.stop(0);
  EXPECT_TRUE(ends(rejoin(0, at_start_), 0, "pgweir has rejected " + address(1)));
  EXPECT_TRUE(ends(rejoin(0), 2, "pgweir has rejected"));
  // The same holds if pgweir has not seen the promotion.
  sql(1, "SELECT pg_drop_replication_slot('pgweir_rejected_2')");
  EXPECT_TRUE(ends(rejoin(0, at_start_), 0, "two servers will be writable"));
  cluster_.start(0);
  EXPECT_EQ(sql(0, "SELECT v FROM events WHERE NOT pg_is_in_recovery()"), "real");
}

TEST_F(RejoinEvidenceTest, a_failover_marks_the_new_primary_once_the_role_may) {
  sql(0,
      "CREATE ROLE promoter LOGIN IN ROLE pg_monitor; GRANT EXECUTE ON FUNCTION pg_promote TO promoter");
  cluster_.wait_replayed();
  cluster_.stop(2);
  const Pgweir weir(cluster_, {{"recovery_user", "'promoter'"},
                               {"recovery_database", "'postgres'"},
                               {"auto_promote", "on"},
                               {"synchronous_mode", "off"}});
  expect_marks(0, "");
  cluster_.kill_hard(0);
  expect_soon("the reason is logged", [&] {
    return weir.logged("pgweir_primary_2: the role promoter lacks the REPLICATION attribute");
  });
  const Words plan{"--before-start", "--dry-run"};
  EXPECT_TRUE(ends(rejoin(0, plan), 0, "chosen by pgweir")) << "its connection is the mark";
  EXPECT_TRUE(ends(run({.argv = {weir.binary(), "-f", weir.config_file(), "doctor"}}), 1,
                   "node 1: cannot keep the mark of a new primary"));
  sql(1, "ALTER ROLE promoter REPLICATION; INSERT INTO events VALUES ('new')");
  expect_marks(1, "pgweir_primary_2");
  ASSERT_TRUE(ends(rejoin(0, at_start_), 0, "now a standby of " + address(1)));
  cluster_.start(0);
  expect_follows(0, "new");
  expect_marks(0, "");
}

TEST_F(RejoinEvidenceTest, without_a_mark_a_primary_that_stopped_at_the_fork_does_not_start) {
  fail_over();
  sql(1, "SELECT pg_drop_replication_slot('pgweir_primary_2')");
  const Connection impostor(cluster_.conninfo(1) + " application_name=pgweir_primary_2");
  ASSERT_TRUE(impostor.ok());
  EXPECT_TRUE(ends(rejoin(0, at_start_), 2, "no server that answers has pgweir's mark"));
}

TEST_F(RejoinEvidenceTest, a_local_error_keeps_a_replaced_primary_from_starting) {
  fail_over();
  const std::string ca = cluster_.socket_folder() + "/ca.crt";
  write_file(ca, "");
  fs::permissions(ca, fs::perms::none);
  EXPECT_TRUE(ends(with_login(0, "sslmode=verify-full sslrootcert=" + ca, at_start_), 2,
                   "may not read " + ca));
  for (const char* login : {"sslmode=verify", "connect_timeout=soon", "service=missing"})
    EXPECT_TRUE(ends(with_login(0, login, at_start_), 2, "could not query")) << login;
}

TEST_F(RejoinEvidenceTest, the_password_is_in_a_file_that_follows_a_rotation) {
  const auto rotate = [this](const std::string& password) {
    sql(0, "ALTER ROLE weir_rejoin PASSWORD '" + password + "'");
  };
  const auto expect_streams = [this](const std::string& row) {
    cluster_.start(1);
    sql(0, "DELETE FROM events; INSERT INTO events VALUES ('" + row + "')");
    expect_follows(1, row);
  };
  const auto shown = [this] {
    return sql(1, "SELECT string_agg(m[1], ' ') FROM regexp_matches("
                  "current_setting('primary_conninfo'), '(dbname|pass[a-z]+)=', 'g') m");
  };
  rotate("one");
  const std::string hba = data(0) + "/pg_hba.conf";
  write_file(hba, "host all,replication weir_rejoin all scram-sha-256\n" + read_file(hba));
  sql(0, "SELECT pg_reload_conf()");
  cluster_.stop(1);
  ASSERT_TRUE(ends(with_login(1, "password=one", {"--no-start"}), 0, "now a standby"));
  expect_streams("a");
  EXPECT_EQ(shown(), "dbname passfile");

  rotate("t:w\\o");
  EXPECT_TRUE(ends(with_login(1, "password=t:w\\\\o"), 0, "updated the password"));
  cluster_.stop(1);
  EXPECT_TRUE(ends(with_login(1, "password=wrong", at_start_), 0, "keeps its earlier password"));
  expect_streams("b");

  // As release 0.9.0 left it.
  sql(1, "ALTER SYSTEM SET primary_conninfo = 'host=127.0.0.1 user=weir_rejoin password=one port=" +
             std::to_string(cluster_.port(0)) + "'");
  cluster_.stop(1);
  rotate("three");
  EXPECT_TRUE(ends(with_login(1, "password=three", at_start_), 0, "updated the password"));
  expect_streams("c");
  EXPECT_EQ(shown(), "passfile");
}

} // namespace
} // namespace weir::test
