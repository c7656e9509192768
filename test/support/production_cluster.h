// The README's installation on servers as they run in production: constant vacuum, a lagging
// archiver, replication slots, a delayed standby (node 3), a subscription and a logical slot.
#pragma once

#include <boost/algorithm/string/replace.hpp>
#include <fmt/format.h>

#include <filesystem>

#include "test/support/extra_server.h"
#include "test/support/initialized.h"
#include "test/support/replication_fixture.h"
#include "test/support/writers.h"

namespace weir::test {

class ProductionCluster : public ReplicationFixture {
protected:
  static constexpr const char* kRows = "CREATE TABLE feed (id text); CREATE TABLE rows (id text); ";

  // A fault raises this on the other servers.
  static constexpr const char* kManyLocks = "max_locks_per_transaction=200";

  void SetUp() override {
    configure_servers();
    copy_into(backup_);
    copy_into(delayed_, {"-R", "-C", "-S", "s3"});
    delayed_.start({"cluster_name=n3"});
    weir_ = std::make_unique<Pgweir>(cluster_, Settings{}, Pgweir::Unstarted{});
    weir_->add_file(
        "pgweir.conf",
        initialize(cluster_, *weir_, {.extra_port = delayed_.port()}) +
            "admin_users = 'app'\nbackend_weight3 = 0\nlogfile = ''\npromote_startup_delay = 2\n"
            "accept_loss = slots\n");
    expect_soon("node 3 has the roles",
                [&] { return Connection(delayed_.conninfo() + " user=pgweir").ok(); });
    start_delayed();

    publisher_.initdb();
    publisher_.start({"wal_level=logical"});
    Connection(publisher_.conninfo())
        .must(std::string(kRows) +
              "CREATE TABLE plain (id int, v int); CREATE PUBLICATION feed FOR TABLE feed");
    sql(0, "CREATE SUBSCRIPTION feed CONNECTION '" + publisher_.conninfo() +
               "' PUBLICATION feed WITH (synchronous_commit = on, copy_data = off)");
    ::setenv("PGPASSWORD", "secret", 1);
    if (std::getenv("WEIR_PAIR") != nullptr) launch_peer();
    weir_->launch();
    ASSERT_TRUE(weir_->wait_ready()) << weir_->log();
  }

  void start_delayed() {
    delayed_.stop();
    delayed_.start(
        {"cluster_name=n3", "recovery_min_apply_delay=5s", "hot_standby_feedback=off", kManyLocks});
  }
  // Leaves dead rows for autovacuum, and a logical slot on the present primary.
  void make_background_work(int primary) const {
    sql(primary, "SET synchronous_commit = local; UPDATE churn SET n = n + 1");
    sql(primary,
        "SELECT pg_create_logical_replication_slot('cdc', 'pgoutput') WHERE NOT EXISTS (SELECT FROM pg_replication_slots WHERE slot_name = 'cdc')");
    sql(primary, "SELECT pg_replication_slot_advance('cdc', pg_switch_wal())");
  }
  // A server that is restored from the first backup and the archive.
  const ExtraServer& restored(int primary) {
    const std::string last =
        sql(primary, "SELECT pg_walfile_name(pg_logical_emit_message(true, '', ''))");
    sql(primary, "SELECT pg_switch_wal()");
    expect_value(primary,
                 "SELECT count(*) FROM pg_ls_archive_statusdir() WHERE name LIKE '%.ready'", "0");
    expect_soon("the last segment is archived",
                [&] { return !read_file(archive_.path(last)).empty(); });
    write_file(backup_.data() + "/recovery.signal", "");
    backup_.start({"archive_mode=off", "max_logical_replication_workers=0", kManyLocks,
                   "restore_command=gzip -dc < " + archive_.path("%f") + " > %p"});
    EXPECT_TRUE(wait_until(
        [&] {
          return Connection(backup_.conninfo()).exec("SELECT pg_is_in_recovery()").value() == "f";
        },
        4 * kPatience))
        << backup_.log();
    return backup_;
  }

  ExtraServer delayed_;
  ExtraServer publisher_;
  std::unique_ptr<Pgweir> peer_; // with WEIR_PAIR: the other member, which has no clients

private:
  void launch_peer() {
    std::string text =
        read_file(weir_->config_file()) + "use_watchdog = on\ncausal_reads = strict\n";
    for (const char* member : {"0", "1"}) {
      text += fmt::format("hostname{0} = '127.0.0.1'\nwd_port{0} = {1}\n", member, port_pair());
    }
    weir_->add_file("pgweir.conf", text);
    weir_->add_file("pgpool_node_id", "0");
    peer_ = std::make_unique<Pgweir>(cluster_, Settings{}, Pgweir::Unstarted{});
    for (const auto& file : std::filesystem::directory_iterator(weir_->folder())) {
      if (!file.is_regular_file() || file.path() == weir_->binary()) continue;
      peer_->add_file(file.path().filename(), read_file(file.path()));
    }
    boost::replace_all(text, weir_->folder(), peer_->folder());
    peer_->add_file("pgweir.conf", text + fmt::format("port = {}\n", peer_->port()));
    peer_->add_file("pgpool_node_id", "1");
    peer_->launch();
  }
  void configure_servers() {
    sql(0,
        std::string(kRows) +
            "ALTER TABLE rows OWNER TO app; ALTER ROLE app PASSWORD 'secret'; CREATE ROLE replicator LOGIN REPLICATION; "
            "CREATE TABLE churn WITH (fillfactor = 10) AS SELECT generate_series(1, 5000) n; CREATE INDEX ON churn (n)");
    const std::string draft = archive_.path("%f.$$");
    const Settings settings{{"autovacuum", "on"},
                            {"autovacuum_naptime", "1"},
                            {"autovacuum_vacuum_cost_limit", "10"},
                            {"autovacuum_vacuum_cost_delay", "10"},
                            {"full_page_writes", "on"},
                            {"wal_log_hints", "on"},
                            {"wal_retrieve_retry_interval", "5s"},
                            {"wal_receiver_status_interval", "10s"},
                            {"wal_keep_size", "64MB"},
                            {"archive_mode", "on"},
                            {"archive_command", "sleep 1 && gzip -1 < %p > " + draft + " && mv " +
                                                    draft + " " + archive_.path("%f")}};
    for (const auto& [name, value] : settings) configure_all(name, value);
    for (const int node : {1, 2}) {
      const std::string number = std::to_string(node);
      sql(0, "SELECT pg_create_physical_replication_slot('s" + number + "', true)");
      configure(node, "primary_slot_name", "s" + number);
      configure(node, "primary_conninfo",
                cluster_.conninfo(0, "replicator") + " application_name=n" + number);
    }
    for (int node = 0; node < kNodes; ++node) {
      cluster_.stop(node);
      cluster_.start(node);
    }
    cluster_.wait_streaming();
  }
  void copy_into(const ExtraServer& server, std::vector<std::string> options = {}) const {
    options.insert(options.end(),
                   {"-c", "fast", "--no-sync", "-d", cluster_.conninfo(0, "replicator")});
    server.run_tool("pg_basebackup", options);
  }

  ScopedFolder archive_{"archive"};
  ExtraServer backup_;
};

} // namespace weir::test
