// The command line of `pgweir rejoin`.
#pragma once

#include <optional>
#include <string>
#include <vector>

namespace weir::rejoin {

inline constexpr const char* kDefaultServersFile = "/etc/pgweir/rejoin.conf";

enum class Mode {
  Whole,       // stop, rebuild, start, wait until the server streams
  NoStart,     // leave the standby stopped
  StartOnly,   // start the server as it is
  BeforeStart, // as a step of the server's own start
};

// When the old data is copied aside. Wal is IfUnique for the diverged WAL only.
enum class Keep { IfUnique, Always, Never, Wal };

struct Options {
  Mode mode = Mode::Whole;
  Keep keep = Keep::IfUnique;
  std::string conninfo;
  std::string servers_file;
  std::string cluster; // Debian's VERSION/NAME
  std::string directory;
  std::string config_file;
  std::string bindir;
  std::string unit;
  std::string primary; // HOST[:PORT]
  std::string keep_in;
  std::string slot;
  std::string name;
  std::optional<int> node;
  int port = 0;
  int wait_seconds = 15;
  int timeout_seconds = 60;
  bool automatic = false; // for the timer, with Whole or NoStart
  bool quiet = false;
  bool dry_run = false;
  bool full_copy = false;
  bool unit_optional = false;

  bool is_unattended() const { return mode == Mode::BeforeStart || automatic; }
};

struct ParsedOptions {
  Options options;
  std::string error; // not empty: the command line is wrong
  std::string help;  // not empty: print it and exit
};

// `arguments` are those after the word "rejoin".
ParsedOptions parse_options(const std::vector<std::string>& arguments);

// The options as paragraphs of the manual page.
std::string options_manual();

} // namespace weir::rejoin
