// The README's installation: the file and the roles of "pgweir init --auto-promote", in front of
// standbys that replay 20 ms late.
#pragma once

#include <boost/algorithm/string/replace.hpp>
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <list>

#include "test/support/initialized.h"
#include "test/support/pcp_operator.h"
#include "test/support/replay.h"

namespace weir::test {

class Installation : public testing::Test {
protected:
  Installation() {
    Connection(cluster_.conninfo(0, "postgres"))
        .must("CREATE TABLE rows (id text); GRANT ALL ON rows TO PUBLIC");
    for (int node = 0; node < kNodes; ++node) {
      Connection server(cluster_.conninfo(node, "postgres"));
      server.must("ALTER SYSTEM SET synchronous_commit = on"); // PostgreSQL's default
      server.must("SELECT pg_reload_conf()");
    }
    for (const int standby : {1, 2}) delay_replay(cluster_, standby, "20ms");
  }

  // `changes` are lines to add to the file. More than one member form a watchdog cluster.
  void start(const std::string& changes = "", int members = 1) {
    Pgweir& first = weirs_.emplace_back(cluster_, Settings{}, Pgweir::Unstarted{});
    // The tests read the log, and use the console as the application's user.
    std::string text = initialize(cluster_, first) + changes +
                       "\nlogfile = ''\nlog_per_node_statement = on\nadmin_users = 'weir_scram'\n";
    for (int id = 0; members > 1 && id < members; ++id) {
      text += fmt::format("use_watchdog = on\nhostname{0} = '127.0.0.1'\nwd_port{0} = {1}\n", id,
                          port_pair());
    }
    const std::vector<std::filesystem::path> files(
        std::filesystem::directory_iterator(first.folder()), {});
    for (int id = 1; id < members; ++id) {
      const Pgweir& member = weirs_.emplace_back(cluster_, Settings{}, Pgweir::Unstarted{});
      for (const auto& file : files) {
        if (is_regular_file(file) && file != first.binary())
          member.add_file(file.filename(), read_file(file));
      }
    }
    for (int id = 0; id < members; ++id)
      launch(id, boost::replace_all_copy(text, first.folder(), weir(id).folder()));
    for (Pgweir& member : weirs_) ASSERT_TRUE(member.wait_ready()) << member.log();
    expect_healthy();
  }

  Pgweir& weir(int member = 0) { return *std::next(weirs_.begin(), member); }
  std::string conninfo(int member = 0, const std::string& database = "app") {
    return weir(member).conninfo("weir_scram", database) + " password='scram secret'";
  }
  Answer console(const std::string& command, int member = 0) {
    return Connection(conninfo(member, "pgweir")).exec(command);
  }
  // One column of a console command, joined by blanks.
  std::string column(const std::string& command, const std::string& name, int member = 0) {
    const Answer answer = console(command, member);
    const auto index = std::ranges::find(answer.columns, name) - answer.columns.begin();
    std::string values;
    for (const Row& row : answer.rows)
      values += (values.empty() ? "" : " ") + row.at(static_cast<std::size_t>(index)).value_or("");
    return values;
  }
  // The only node with the role primary, or -1.
  int primary(int member = 0) {
    const std::vector<std::string> roles{"primary standby standby", "standby primary standby",
                                         "standby standby primary"};
    const auto found = std::ranges::find(roles, column("SHOW POOL_NODES", "role", member));
    return found == roles.end() ? -1 : static_cast<int>(found - roles.begin());
  }
  // A failover could take place, and would lose nothing.
  void expect_healthy() {
    const auto is_healthy = [this] {
      const std::string state = console("SHOW POOL_FAILOVER").text();
      return state.find("armed") != std::string::npos &&
             column("SHOW POOL_FAILOVER", "data_loss") == "none" &&
             Connection(cluster_.conninfo(0, "postgres"))
                     .value("SELECT count(*) FROM pg_stat_replication "
                            "WHERE sync_state = 'quorum'") == "2";
    };
    expect_soon("the failover is armed", is_healthy, kElection);
  }

  static constexpr std::chrono::seconds kElection{120};
  Cluster cluster_;

private:
  void launch(int id, const std::string& text) {
    Pgweir& member = weir(id);
    member.add_file("pgweir.conf", text + fmt::format("port = {}\npcp_socket_dir = '{}'\n",
                                                      member.port(), member.folder()));
    member.add_file("pgpool_node_id", std::to_string(id));
    enable_pcp(member);
    member.launch();
  }

  std::list<Pgweir> weirs_;
};

} // namespace weir::test
