// The command line, in Pgpool-II's dialect or PgBouncer's.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "common/config/config.h"
#include "tools/init/init.h"

namespace weir::cli {

struct Options : tools::InitOptions {
  enum class Action {
    Run,
    Stop,
    Reload,
    Upgrade,
    Init,
    Doctor,
    CheckConfig,
    ShowConfig,
    Version,
    Help
  } action = Action::Run;
  std::string hba_file;
  std::string pcp_file;
  std::string key_file;
  bool foreground = false;
  bool drain = false; // SIGTERM means SHUTDOWN WAIT_FOR_SERVERS
  bool discard_status = false;
  bool debug = false;
  char stop_mode = 's';                   // s, f, i
  bool as_pgbouncer = false;              // PgBouncer's options and signals
  std::optional<config::Dialect> dialect; // of the file; if empty, its content decides
  bool quiet = false;
  bool reboot = false;
  int verbose = 0;
  std::string user;
};

struct ParsedOptions {
  Options options;
  std::string error; // not empty: exit 1 with it
  std::string text;  // Help and Version: what to print
  std::string note;  // goes to stderr, because scripts parse `text`
};

// The manual page pgweir(1), made from the options.
std::string options_manual();
ParsedOptions parse_options(const std::vector<std::string>& arguments,
                            std::string_view program = "pgweir");
// Parameters that the command line sets.
std::map<std::string, std::string> overrides_of(const Options& options);

} // namespace weir::cli
