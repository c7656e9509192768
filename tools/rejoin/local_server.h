// The PostgreSQL server on this machine: where it is, its settings, and how to stop and start it.
#pragma once

#include "tools/rejoin/machine.h"
#include "tools/rejoin/options.h"

namespace weir::rejoin {

struct DebianCluster {
  std::string version;
  std::string name;
  fs::path directory;
  std::string log;
};

class LocalServer {
public:
  // Finds the data directory. If the process is root's, it then acts as the directory's owner.
  static Result<LocalServer> open(const Options& options);

  const fs::path& directory() const { return directory_; }
  // The major version of the data, or 0 if there is none.
  int version() const;

  // Must succeed before program(), setting() or control_data() is used.
  Status find_programs(int version);
  std::string program(const char* name) const { return bindir_ / name; }
  // The value with which the server would start. Empty if the configuration cannot be read.
  std::string setting(const std::string& name) const;
  // The lines of pg_controldata by their labels. Empty if the control file is damaged.
  Settings control_data() const;

  // The postmaster, or 0 if the server is not running.
  pid_t pid() const;
  // Line `number` of postmaster.pid, from 1.
  std::string pid_file_line(std::size_t number) const;
  bool has_started() const;
  // The titles of the postmaster's children, by process ID.
  std::map<pid_t, std::string> processes() const;

  // Finds the systemd unit, and refuses if this user may not control it. Call it before stop() and
  // start().
  Status find_unit(const Options& options);
  // Empty if systemd does not manage the server.
  const std::string& unit() const { return unit_; }
  // Stops the server and keeps all of its WAL.
  Status stop() const;
  Status start() const;
  // For messages: "through postgresql@15-main.service" or "with pg_ctl".
  std::string start_method() const;
  std::string log_location() const;

private:
  Status locate(const Options& options);
  void read_start_options(const Options& options);
  std::string detect_unit() const;
  Finished systemctl(const char* verb) const;

  fs::path directory_;
  fs::path bindir_;
  DebianCluster debian_;                   // its fields are empty unless it is a Debian cluster
  std::string last_program_;               // that last ran in the directory
  std::vector<std::string> start_options_; // of postgres, without -D
  std::string unit_;
};

} // namespace weir::rejoin
