// One more PostgreSQL server beside a Cluster. The test fills its data directory.
#pragma once

#include <gtest/gtest.h>

#include "test/support/cluster.h"
#include "test/support/connection.h"
#include "test/support/scoped_folder.h"
#include "test/support/wait.h"

namespace weir::test {

class ExtraServer {
public:
  ExtraServer() = default;
  ~ExtraServer() { stop(SIGQUIT); }
  ExtraServer(const ExtraServer&) = delete;
  ExtraServer& operator=(const ExtraServer&) = delete;

  std::string data() const { return folder_.path("data"); }
  const std::string& port() const { return port_; }
  std::string conninfo(const std::string& database = "postgres") const {
    return "host=127.0.0.1 user=postgres port=" + port_ + " dbname=" + database;
  }
  // Runs one of PostgreSQL's programs on the data directory.
  void run_tool(const std::string& name, std::vector<std::string> arguments) const {
    arguments.insert(arguments.begin(), {postgres_bin() + "/" + name, "-D", data()});
    const Output output = run(folder_.command(arguments));
    EXPECT_EQ(output.code, 0) << output.out;
  }
  void initdb() const {
    run_tool("initdb", {"-U", "postgres", "-A", "trust", "-E", "UTF8", "--locale=C.UTF-8",
                        "--no-sync", "--wal-segsize=4"});
  }
  void start(const std::vector<std::string>& settings) {
    SpawnOptions how = folder_.command({postgres_bin() + "/postgres", "-D", data(), "-p", port_,
                                        "-k", folder_.path(), "-h", "127.0.0.1", "-F"});
    for (const std::string& setting : settings) how.argv.insert(how.argv.end(), {"-c", setting});
    how.output = folder_.path("log");
    how.death_signal = SIGQUIT;
    process_ = ChildProcess(how);
    EXPECT_TRUE(wait_until([&] { return PQping(conninfo().c_str()) == PQPING_OK; })) << log();
  }
  void stop(int signal = SIGINT) {
    if (!process_.running()) return;
    process_.signal(signal);
    process_.wait();
  }
  std::string log() const { return read_file(folder_.path("log")); }

private:
  ScopedFolder folder_{"extra"};
  std::string port_ = std::to_string(reserve_port());
  ChildProcess process_;
};

} // namespace weir::test
