#include "tools/rejoin/options.h"

#include <CLI/CLI.hpp>

#include "tools/command_line.h"
#include "tools/rejoin/standby_names.h"

namespace weir::rejoin {
namespace {

struct RejoinWords {
  std::vector<std::string> positional;
  std::string keep = "auto";
  int node = -1;
  bool before_start = false;
  bool no_start = false;
  bool start_only = false;
};

void declare_rejoin(CLI::App& app, Options& options, RejoinWords& words) {
  const auto text = [&app](const char* name, std::string& value, const char* type,
                           const char* description) {
    return app.add_option(name, value, description)->type_name(type);
  };
  const auto number = [&app](const char* name, int& value, const char* type, int least, int most,
                             const char* description) {
    app.add_option(name, value, description)
        ->type_name(type)
        ->check(CLI::Range(least, most).description(""));
  };
  constexpr int kDay = 86400;
  app.set_help_flag("-h,--help", "print this help");
  text("-D,--pgdata", options.directory, "DIR",
       "data directory; default: PGDATA, or the only Debian cluster");
  text("--servers-file", options.servers_file, "FILE",
       "file with CONNINFO; default: /etc/pgweir/rejoin.conf");
  app.add_flag("-n,--dry-run", options.dry_run, "print the plan and change nothing");
  auto* primary =
      text("--primary", options.primary, "HOST[:PORT]",
           "follow this server, even if other servers are writable or on a later timeline");
  text(
      "--keep", words.keep, "WHEN",
      "keep the old data: auto (if it has commits that the primary lacks), wal (then only its diverged WAL), always or never")
      ->check(CLI::IsMember({"auto", "wal", "always", "never"}).description(""));
  text("--keep-in", options.keep_in, "DIR", "where to keep it; default: beside the data directory");
  auto* full_copy = app.add_flag("--full-copy", options.full_copy, "always use pg_basebackup");
  auto* before =
      app.add_flag("--before-start", words.before_start,
                   "for ExecStartPre: change only a replaced primary, and start nothing");
  number("--wait", options.wait_seconds, "SECONDS", 0, kDay,
         "with --before-start: time to wait for another server to answer; default: 15");
  number("--timeout", options.timeout_seconds, "SECONDS", 1, kDay,
         "time without progress to wait for streaming or the archive; default: 60");
  auto* no_start = app.add_flag("--no-start", words.no_start, "leave the standby stopped");
  auto* start_only = app.add_flag("--start-only", words.start_only, "only start the server")
                         ->excludes(no_start->excludes(before))
                         ->excludes(before);
  auto* automatic =
      app.add_flag("--auto", options.automatic,
                   "for a timer: change only a running server for which pgweir requests that")
          ->excludes(before, start_only, primary, full_copy);
  app.add_flag("--quiet", options.quiet, "with --auto: print nothing if there is nothing to do")
      ->needs(automatic);
  text("--unit", options.unit, "NAME", "systemd unit of the server, or none; default: detected");
  app.add_flag("--unit-optional", options.unit_optional,
               "work without the unit if this user may not control it");
  text("--slot", options.slot, "NAME", "replication slot; default: the server's own");
  text("--name", options.name, "NAME", "application_name; default: the server's own");
  number("--node", words.node, "N", 0, 9999, "name the slot pgweir_node_N if the server has none");
  number("--port", options.port, "PORT", 1, 65535, "port of this server");
  text("--bindir", options.bindir, "DIR", "directory of PostgreSQL's programs; default: detected");
  text("--config-file", options.config_file, "FILE",
       "postgresql.conf, if it is outside the data directory; default: detected");
  app.add_option("server", words.positional,
                 "Debian's VERSION/NAME, and CONNINFO: a connection string that lists all servers")
      ->type_name("");
}

// Messages do not repeat an argument, because it may be part of a password.
std::string take_positional(const std::vector<std::string>& words, Options& options) {
  for (const std::string& word : words) {
    const bool is_conninfo =
        word.find('=') != std::string::npos || word.find("://") != std::string::npos;
    std::string& value = is_conninfo ? options.conninfo : options.cluster;
    if (!value.empty()) return "too many arguments: put the connection string in quotes";
    value = word;
  }
  if (!options.cluster.empty() && !options.directory.empty())
    return "give either VERSION/NAME or -D, not both";
  if (!options.slot.empty() && !is_slot_name(options.slot))
    return "a slot name has at most 63 lower-case letters, digits and underscores";
  return {};
}

} // namespace

ParsedOptions parse_options(const std::vector<std::string>& arguments) {
  ParsedOptions parsed;
  Options& options = parsed.options;
  RejoinWords words;
  CLI::App app("Makes the PostgreSQL server on this machine a standby of the current primary.",
               "pgweir rejoin");
  declare_rejoin(app, options, words);
  if (!tools::read_arguments(app, arguments, parsed.help, parsed.error)) return parsed;
  if (words.before_start) options.mode = Mode::BeforeStart;
  if (words.no_start) options.mode = Mode::NoStart;
  if (words.start_only) options.mode = Mode::StartOnly;
  if (words.keep == "always") options.keep = Keep::Always;
  if (words.keep == "never") options.keep = Keep::Never;
  if (words.keep == "wal") options.keep = Keep::Wal;
  if (words.node >= 0) options.node = words.node;
  parsed.error = take_positional(words.positional, options);
  return parsed;
}

std::string options_manual() {
  Options options;
  RejoinWords words;
  CLI::App app;
  declare_rejoin(app, options, words);
  return tools::manual_entries(app);
}

} // namespace weir::rejoin
