// For tests of synchronous replication and changes of the primary.
#pragma once

#include "test/support/node_fixture.h"

namespace weir::test {

inline testing::AssertionResult has_text(const std::string& text, const std::string& part) {
  if (text.find(part) != std::string::npos) return testing::AssertionSuccess();
  return testing::AssertionFailure() << '"' << part << "\" is not in: " << text;
}

inline std::string failover_status(const Pgweir& weir, const std::string& column) {
  const Answer answer = Connection(weir.conninfo("app", "pgweir")).exec("SHOW POOL_FAILOVER");
  for (std::size_t at = 0; at < answer.columns.size(); ++at) {
    if (answer.columns[at] == column) return answer.rows.at(0).at(at).value_or("");
  }
  return answer.text();
}

// The names in the status file, such as "n1 n2".
inline std::string stored_standbys(const Pgweir& weir) {
  const std::string file = read_file(weir.folder() + "/pgpool_status");
  const std::size_t line = file.find("# synchronous: ");
  if (line == std::string::npos) return "nothing";
  const std::size_t begin =
      file.find_first_not_of("0123456789 ", file.find_first_of("0123456789", line));
  return file[begin] == ';' ? "" : file.substr(begin, file.find(" ;", begin) - begin);
}

class ReplicationFixture : public NodeFixture {
protected:
  ReplicationFixture() { configure_all("synchronous_commit", "on"); }

  void configure_all(const std::string& name, const std::string& value) const {
    for (int node = 0; node < kNodes; ++node) configure(node, name, value);
  }
  // The standby of this name gets no WAL, and stays connected. A sender that is stopped while it
  // holds a lock would block all commits, so it must be stopped in its sleep.
  void stall_sender(const std::string& name, int primary = 0) const {
    const std::string pid =
        sql(primary, "SELECT pid FROM pg_stat_replication WHERE application_name = '" + name + "'");
    expect_soon("the sender is stopped in its sleep", [&] {
      ::kill(std::stoi(pid), SIGSTOP);
      if (sql(primary, "SELECT wait_event FROM pg_stat_activity WHERE pid = " + pid) ==
          "WalSenderMain")
        return true;
      ::kill(std::stoi(pid), SIGCONT);
      return false;
    });
  }
  // Neither gets to report the loss of the other.
  void kill_together(int first, int second) {
    cluster_.freeze(first);
    cluster_.kill_hard(second);
    cluster_.kill_hard(first);
  }
  bool is_standby(int node) const { return sql(node, "SELECT pg_is_in_recovery()") == "t"; }
  std::string list_of(int node) const { return sql(node, "SHOW synchronous_standby_names"); }
  void expect_value(int node, const std::string& query, const std::string& value) const {
    expect_soon(query + " is " + value, [&] { return sql(node, query) == value; });
  }
  void expect_status(const std::string& column, const std::string& part) const {
    std::string last;
    wait_until([&] { return bool(has_text(last = failover_status(*weir_, column), part)); });
    EXPECT_TRUE(has_text(last, part));
  }
  void expect_stored(const std::string& names) const {
    EXPECT_TRUE(wait_until([&] { return stored_standbys(*weir_) == names; }))
        << '"' << stored_standbys(*weir_) << "\" instead of " << names;
  }
  // The notice of a console command that must succeed.
  std::string notice_of(const std::string& command) const {
    Connection admin(weir_->conninfo("app", "pgweir"));
    admin.must(command);
    return admin.notices().empty() ? "" : admin.notices().back();
  }
  std::string doctor() const {
    SpawnOptions how;
    how.argv = {weir_->binary(), "-f", weir_->config_file(), "doctor"};
    return run(how).out;
  }
};

} // namespace weir::test
