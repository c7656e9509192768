#include "tools/deploy/commands.h"

#include <unistd.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <array>
#include <iostream>
#include <sstream>

#include "tools/rejoin/report.h"

namespace weir::deploy {
namespace {

constexpr std::array<std::string_view, 8> kSetupCommands{
    "export",      "install",        "prepare",   "add-node",
    "remove-node", "replace-member", "uninstall", "take-over"};

void declare_server(CLI::App& app, rejoin::Options& server) {
  server.servers_file = rejoin::kDefaultServersFile;
  app.add_option("-D,--pgdata", server.directory, "data directory");
  app.add_option("--bindir", server.bindir, "directory of PostgreSQL's programs");
  app.add_option("--servers-file", server.servers_file, "path of rejoin.conf")
      ->capture_default_str();
}

void declare_command(std::string_view command, CLI::App& app, Options& options) {
  const bool reads_bundle = command == "install" || command == "prepare";
  if (reads_bundle) {
    app.add_flag("--dry-run", options.dry_run, "only show the changes");
    app.add_flag("--overwrite", options.overwrite, "replace files that differ");
  } else {
    app.add_option("-f,--config-file", options.config_file, "configuration file")
        ->capture_default_str();
  }
  if (command == "export") {
    app.description("Prints this proxy's configuration, passwords and keys, for pgweir install.");
    app.add_flag("--server", options.for_server,
                 "print only what pgweir prepare needs on a database machine");
  } else if (command == "install") {
    app.description("Installs the output of pgweir export, from standard input, on this proxy.");
    app.add_option("--directory", options.directory, "where to put the files")
        ->capture_default_str();
    app.add_option("--member", options.member,
                   "this machine's number; default: the hostnameN that has one of its addresses");
  } else if (command == "prepare") {
    app.description("Prepares this machine's PostgreSQL server for the proxies and for pgweir "
                    "rejoin. Reads the output of pgweir export --server from standard input.");
    app.add_option("cluster", options.server.cluster,
                   "Debian's VERSION/NAME, if there are several");
    declare_server(app, options.server);
    app.add_flag("--rejoin-at-start", options.rejoin_at_start,
                 "install the systemd drop-in that makes a replaced primary start as a standby");
    app.add_flag(
        "--auto-rejoin", options.auto_rejoin,
        "enable the systemd timer that repairs a running server that does not follow the primary");
    app.add_flag("--restart", options.restart,
                 "restart the server afterwards, unless it is a primary that does not need that");
  } else if (command == "uninstall") {
    app.description(
        "Removes pgweir's roles, slots and list of synchronous standbys from the servers. Without --apply, it only shows its plan.");
    app.add_option(
        "conninfo", options.target,
        "connection string that lists all servers; with --server, Debian's VERSION/NAME");
    app.add_flag("--apply", options.apply, "make the changes");
    app.add_flag("--server", options.for_server, "undo pgweir prepare on this machine instead");
    declare_server(app, options.server);
  } else if (command == "replace-member") {
    app.description(
        "Gives a stopped member another address in this proxy's configuration and certificate.");
    app.add_option("id", options.node_id, "pgweir_id in SHOW POOL_WATCHDOG")->required();
    app.add_option("host", options.node, "the new machine")->required();
  } else if (command == "add-node") {
    app.description("Adds a server to this proxy's configuration and rejoin.conf.");
    app.add_option("address", options.node, "HOST or HOST:PORT")->required();
  } else {
    app.description("Removes a server from this proxy's configuration and rejoin.conf.");
    app.add_option("id", options.node_id, "node_id in SHOW POOL_NODES")->required();
    app.add_flag("--force", options.force, "remove it although it is the last known primary");
  }
}

void declare_take_over(CLI::App& app, Options& options) {
  app.description(
      "Makes the systemd unit of Pgpool-II or PgBouncer run pgweir from its next start, "
      "with the same user, options and files.");
  app.add_option("unit", options.target, "such as pgpool2 or pgbouncer")->required();
  app.add_flag("--undo", options.undo, "make it run the original program again");
}

Result<Bundle> read_input(Bundle::For wanted) {
  std::ostringstream text;
  if (::isatty(STDIN_FILENO) == 0) text << std::cin.rdbuf();
  Result<Bundle> bundle = read_bundle(text.str());
  if (!bundle || bundle->target == wanted) return bundle;
  return rejoin::refusal(wanted == Bundle::For::Server
                             ? "the input is for a proxy: use pgweir export --server"
                             : "the input is for a database machine: use pgweir export");
}

Status execute_command(std::string_view command, const Options& options) {
  if (command == "export") return export_files(options);
  if (command == "take-over") return take_over(options);
  if (command == "add-node") return add_node(options);
  if (command == "remove-node") return remove_node(options);
  if (command == "replace-member") return replace_member(options);
  if (command == "uninstall") {
    if (options.for_server) return uninstall_from_server(options);
    if (options.target.empty()) return rejoin::refusal("give a connection string, or --server");
    return uninstall_from_cluster(options);
  }
  const bool installs = command == "install";
  const Result<Bundle> bundle = read_input(installs ? Bundle::For::Proxy : Bundle::For::Server);
  if (!bundle) return fail(bundle.error());
  return installs ? install_files(options, *bundle) : prepare_server(options, *bundle);
}

} // namespace

bool is_setup_command(std::string_view word) {
  return std::ranges::count(kSetupCommands, word) > 0;
}

int run_setup_command(const std::vector<std::string>& arguments) {
  const std::string& command = arguments.front();
  Options options;
  CLI::App app("", "pgweir " + command);
  command == "take-over" ? declare_take_over(app, options) : declare_command(command, app, options);
  Status status;
  try {
    app.parse(std::vector<std::string>(arguments.rbegin(), arguments.rend() - 1));
    status = execute_command(command, options);
  } catch (const CLI::CallForHelp&) {
    fmt::print("{}", app.help());
  } catch (const CLI::ParseError& error) {
    status = rejoin::refusal(error.what(), fmt::format("Try \"pgweir {} --help\".", command));
  } catch (const fs::filesystem_error& error) {
    status = rejoin::failure(fmt::format("{}: {}", error.path1().string(), error.code().message()));
  }
  if (status) return 0;
  fmt::print(stderr, "pgweir {}: {}\n", command, status.error().message);
  if (!status.error().hint.empty()) fmt::print(stderr, "{}\n", status.error().hint);
  return 1;
}

} // namespace weir::deploy
