#include "cli/options.h"

#include <fmt/format.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <tuple>

#include "cli/pgbouncer_options.h"
#include "common/base/version.h"
#include "common/config/environment.h"
#include "parent/password_key.h"
#include "parent/pgpool_paths.h"
#include "parser/pg_version.h"
#include "tools/command_line.h"
#include "tools/deploy/commands.h"
#include "tools/rejoin/options.h"

namespace weir::cli {
namespace {

constexpr const char* kDefaultFile = "/etc/pgweir/pgweir.conf";

// What the options say before it is known what they mean together.
struct Words {
  std::string check;
  std::string show;
  std::string dialect;
  std::string mode = "smart";
  std::vector<std::string> commands;
  bool version = false;
  bool manual = false;
};

// The one table of options: parsing, --help and the manual page come from it.
void declare(CLI::App& app, Options& options, Words& words) {
  const auto list = [&app](const char* name, std::vector<std::string>& values, const char* type,
                           const char* description) {
    app.add_option(name, values, description)
        ->type_name(type)
        ->allow_extra_args(false)
        ->delimiter(',');
  };
  const std::string no_effect = "no effect; accepted for compatibility with Pgpool-II";
  options.config_file = kDefaultFile;
  app.set_help_flag("-h,--help", "print this help");
  app.add_option("-f,--config-file", options.config_file, "configuration file")
      ->type_name("FILE")
      ->capture_default_str();
  app.add_option("-a,--hba-file", options.hba_file, "client authentication rules (pool_hba.conf)")
      ->type_name("FILE");
  app.add_option("-F,--pcp-file", options.pcp_file,
                 "PCP users and their password hashes (pcp.conf)")
      ->type_name("FILE");
  app.add_option(
         "-k,--key-file", options.key_file,
         "key that decrypts AES passwords, or a password file to use instead of pool_passwd")
      ->type_name("FILE");
  app.add_flag("-n,--dont-detach", options.foreground,
               "stay in the foreground and log to standard error");
  app.add_flag("--drain", options.drain,
               "on SIGTERM, let open transactions finish and then disconnect all clients");
  app.add_flag("-D,--discard-status", options.discard_status,
               "discard the stored node status, such as which nodes are detached");
  app.add_flag("-C,--clear-oidmaps", no_effect);
  app.add_flag("-d,--debug", options.debug, "log debugging messages");
  app.add_flag("-x,--debug-assertions", no_effect);
  app.add_option("-m,--mode", words.mode,
                 "shutdown mode for stop: smart (wait for clients; the default), fast or immediate")
      ->check(CLI::IsMember({"s", "smart", "f", "fast", "i", "immediate"}))
      ->type_name("MODE");
  app.add_option(
         "--check-config", words.check,
         "check FILE, list its errors and its differences from Pgpool-II or PgBouncer, and exit")
      ->type_name("FILE");
  app.add_option("--show-config", words.show,
                 "print every parameter with its value and source, and exit")
      ->type_name("FILE")
      ->expected(0, 1);
  app.add_option("--dialect", words.dialect,
                 "format of the configuration file: pgpool or pgbouncer; default: detected")
      ->check(CLI::IsMember({"pgpool", "pgbouncer"}))
      ->type_name("NAME");
  app.add_flag("--auto-promote", options.auto_promote, "with init: set up automatic failover");
  app.add_option("--causal-reads", options.causal_reads,
                 "with init: off, session, global or strict; default: strict")
      ->check(CLI::IsMember({"off", "session", "global", "strict"}))
      ->type_name("MODE");
  app.add_option("--site", options.site, "with init: the site of this proxy")->type_name("NAME");
  list("--node-sites", options.node_sites, "HOST=SITE,...", "with init: the site of each server");
  list("--patroni-urls", options.patroni_urls, "URL,...",
       "with init: Patroni's REST API; default: port 8008 of the servers");
  for (const auto& [name, file, help] :
       {std::tuple("--patroni-ca-file", &options.patroni_ca_file, "with init: the CA of that API"),
        std::tuple("--patroni-cert-file", &options.patroni_cert_file,
                   "with init: a client certificate for that API"),
        std::tuple("--patroni-key-file", &options.patroni_key_file, "with init: its key")})
    app.add_option(name, *file, help)->type_name("FILE");
  app.add_flag("--haproxy-ports", options.haproxy_ports,
               "with init: listen on port 5000, and on 5001 for the standbys only");
  app.add_flag("--apply", options.apply, "with init: run the SQL instead of printing it");
  list("--members", options.members, "HOST,HOST",
       "with init: the proxies that share a virtual IP, including this machine");
  app.add_option("--vip", options.vip, "with init: their virtual IP")->type_name("ADDRESS");
  list("--vip-name", options.vip_names, "NAME",
       "with init: a DNS name of the virtual IP, for its certificate");
  app.add_flag("-v,--version", words.version, "print the version, and the SQL grammar on stderr");
  app.add_flag("--manual", words.manual, "print the manual page")->group("");
  app.add_option(
         "command", words.commands,
         "stop, reload, upgrade, doctor or init CONNINFO; or, with their own --help, console, "
         "rejoin, export, install, prepare, add-node, remove-node, replace-member, take-over or uninstall")
      ->type_name("");
}

CLI::App new_app() {
  return CLI::App("pgweir: a proxy in front of a PostgreSQL streaming-replication cluster",
                  "pgweir");
}

// Without a file there is no pid file or log file either, so pgweir stays in the foreground.
void fall_back_to_environment(Options& options) {
  const bool has_file = ::access(kDefaultFile, F_OK) == 0 || errno != ENOENT;
  if (has_file || !config::names_a_node(config::pgweir_environment())) return;
  options.config_file = config::kNoFile;
  options.dialect = config::Dialect::Native;
  options.foreground = true;
}

constexpr std::string_view kConsoleManual = R"(.TP
.B console [COMMAND]
Runs COMMAND, such as SHOW POOLS or SHOW HELP, on the admin console of the instance on this machine.
Without COMMAND it reads commands from standard input. Run it as root, or as the user that runs pgweir.
\-x prints one line for each column, which is the default for a table that is wider than the terminal.
\-\-table always prints a table, and \-\-csv prints comma\-separated values.
Exits with status 1 if a command fails, and 2 if there is no connection.
)";

constexpr std::string_view kRejoinManual =
    ".SH REJOIN\n.B pgweir rejoin\n[OPTIONS] [VERSION/NAME] [CONNINFO]\n.PP\n"
    "Makes the PostgreSQL server on this machine a standby of the current primary, with pg_rewind or pg_basebackup.\n"
    "CONNINFO is a connection string that lists all servers. The command does not read pgweir.conf.\n"
    "Exits with 0 when the server streams, 1 after a failure, 2 if it refuses and has changed nothing,\n"
    "and 3 if the server is a standby but does not stream.\n";

} // namespace

std::string options_manual() {
  Options options;
  Words words;
  CLI::App app = new_app();
  declare(app, options, words);
  std::string out =
      ".\\\" Made from the table of options in cli/options.cc\n"
      ".TH PGWEIR 1\n.SH NAME\npgweir \\- proxy in front of a PostgreSQL streaming\\-replication cluster\n.SH SYNOPSIS\n"
      ".B pgweir\n[\\-f FILE] [\\-n] [\\-k FILE] [\\-d]\n.br\n.B pgweir\n[\\-f FILE] [\\-m smart|fast|immediate] stop\n.br\n"
      ".B pgweir\n[\\-f FILE] reload | upgrade\n.br\n.B pgweir\n\\-\\-check\\-config FILE\n.br\n.B pgweir\n\\-\\-show\\-config [FILE]\n"
      ".br\n.B pgweir\n[\\-f FILE] console [\\-x | \\-\\-table | \\-\\-csv] [COMMAND]\n"
      ".br\n.B pgweir\n[\\-d] [\\-q] [\\-v] [\\-R] [\\-u USER] FILE.ini\n"
      ".SH DESCRIPTION\npgweir pools connections, balances reads over the standbys by weight, and sends all other statements to the primary.\n"
      "Without a command, pgweir starts in the background and returns when clients can connect. With \\-n it stays in the foreground.\n"
      "If it cannot start, it prints the reason and exits with status 1.\n.SH OPTIONS\n";
  out += tools::manual_entries(app);
  out +=
      ".SH COMMANDS\n.TP\n.B stop\nStops the instance that uses this configuration, and waits until it has exited.\n.TP\n.B reload\n"
      "Reloads the configuration of that instance. If a file has an error, nothing is changed and the exit status is 1.\n"
      ".TP\n.B upgrade\nReplaces the program of that instance with this one, and disconnects no client.\n"
      "Exits with status 1 if that fails or must be postponed, and 3 if no instance that supports it is running.\n"
      ".TP\n.B init CONNINFO\nQueries a primary for its standbys, writes the configuration file and pool_passwd,\n"
      "and prints the SQL for the roles that they name. It overwrites no file, and changes the primary only with \\-\\-apply.\n"
      "With \\-\\-auto\\-promote it also writes rejoin.conf, and prints the steps for the database machines.\n"
      "With \\-\\-members and \\-\\-vip it writes the files of a secure pair.\n"
      ".TP\n.B export [\\-\\-server]\nPrints this proxy's files for install, or those that prepare needs.\n"
      ".TP\n.B install\nInstalls the output of export, from standard input, on another proxy.\n"
      ".TP\n.B prepare\nPrepares a database machine with the output of export \\-\\-server.\n"
      "Both show their changes, stop there with \\-\\-dry\\-run, and replace a file only with \\-\\-overwrite.\n"
      ".TP\n.B add\\-node HOST[:PORT], remove\\-node ID\nEdit the nodes in the configuration and in rejoin.conf.\n"
      ".TP\n.B replace\\-member ID HOST\nGives a stopped member another address in the configuration and the certificate.\n"
      ".TP\n.B take\\-over [\\-\\-undo] UNIT\nMakes the systemd unit of Pgpool\\-II or PgBouncer run pgweir from its next start, or undoes that.\n"
      ".TP\n.B uninstall CONNINFO, uninstall \\-\\-server\nUndo init on the servers, and prepare on this machine. They change nothing without \\-\\-apply.\n"
      ".TP\n.B doctor\nTests the configuration against this machine and the servers, and prints a fix for each problem.\n"
      "Exits with status 1 if there is a problem.\n" +
      std::string(kConsoleManual) + std::string(kRejoinManual) + rejoin::options_manual() +
      ".SH PGBOUNCER DIALECT\nWith a file that has a [pgbouncer] section, with \\-\\-dialect=pgbouncer or under the name pgbouncer,\n"
      "the options are PgBouncer's: \\-d detaches, \\-q logs nothing to standard error, \\-v logs more,\n"
      "\\-u switches the user, \\-R replaces a running instance and \\-V prints the version.\n"
      "SIGTERM shuts down when all clients have disconnected, SIGINT when all server connections are released, and SIGQUIT at once.\n"
      "SIGHUP reloads the configuration, SIGUSR1 pauses and SIGUSR2 resumes.\n"
      ".SH SIGNALS\nSIGTERM requests a smart shutdown, SIGINT a fast shutdown, and SIGQUIT an immediate shutdown.\n"
      "SIGHUP reloads the configuration. SIGUSR1 reopens or rotates the log file.\n"
      ".SH ENVIRONMENT\n.TP\n.B PGWEIR_NAME\nSets the parameter NAME, and overrides the configuration file.\n"
      ".TP\n.B PGWEIR_NAME_FILE\nReads the secret parameter NAME from this file.\n"
      ".TP\n.B PGWEIR_BACKENDS\nThe nodes, as HOST[:PORT] separated by commas. With it, pgweir needs no configuration file.\n"
      ".TP\n.B PGWEIR_USERS\nThe contents of the password file.\n.TP\n.B PGPOOLKEYFILE\nKey file, if \\-k is not given.\n"
      ".SH SEE ALSO\n.BR pgweir.conf (5)\n";
  return out;
}

ParsedOptions parse_options(const std::vector<std::string>& arguments, std::string_view program) {
  if (is_pgbouncer_command(program, arguments)) return parse_pgbouncer_options(arguments);
  ParsedOptions parsed;
  Options& options = parsed.options;
  Words given;
  CLI::App app = new_app();
  declare(app, options, given);
  if (!tools::read_arguments(app, arguments, parsed.text, parsed.error)) {
    if (parsed.error.empty()) options.action = Options::Action::Help;
    return parsed;
  }
  if (app.get_option("-f")->count() == 0) {
    options.config_file = default_config_file(program, kDefaultFile, [](const std::string& path) {
      return ::access(path.c_str(), F_OK) == 0;
    });
  }
  options.stop_mode = given.mode[0];
  if (!given.dialect.empty())
    options.dialect =
        given.dialect == "pgpool" ? config::Dialect::Native : config::Dialect::PgBouncer;
  const std::string command = given.commands.empty() ? "" : given.commands[0];
  if (given.manual) {
    options.action = Options::Action::Help;
    parsed.text = options_manual();
  } else if (given.version) {
    options.action = Options::Action::Version;
    parsed.text = "pgweir version " + std::string(release_version()) + "\n";
    parsed.note = fmt::format("SQL grammar: PostgreSQL {}\n", parser::kGrammarVersion);
  } else if (!given.check.empty()) {
    options.action = Options::Action::CheckConfig;
    options.config_file = given.check;
  } else if (app.get_option("--show-config")->count() > 0) {
    options.action = Options::Action::ShowConfig;
    if (!given.show.empty()) options.config_file = given.show;
  } else if (command == "init") {
    options.action = Options::Action::Init;
    options.conninfo = given.commands.back();
    if (given.commands.size() != 2)
      parsed.error = "init needs one connection string for the primary";
    if (app.get_option("-f")->count() == 0 && ::access("/etc/pgweir", F_OK) != 0)
      options.config_file = "pgweir.conf";
  } else if (command == "rejoin" || deploy::is_setup_command(command)) {
    parsed.error = command + " must be the first argument";
  } else if (command == "console") {
    parsed.error = "only -f FILE may precede console";
  } else if (given.commands.size() > 1) {
    parsed.error = "too many arguments: give only one command";
  } else if (command == "stop") {
    options.action = Options::Action::Stop;
  } else if (command == "reload") {
    options.action = Options::Action::Reload;
  } else if (command == "upgrade") {
    options.action = Options::Action::Upgrade;
  } else if (command == "doctor") {
    options.action = Options::Action::Doctor;
  } else if (!given.commands.empty()) {
    parsed.error = "unknown command \"" + command +
                   "\": use stop, reload, upgrade, console, init, doctor or rejoin";
  }
  const bool names_file = app.get_option("-f")->count() > 0 || !given.check.empty() ||
                          !given.show.empty() || options.action == Options::Action::Init;
  if (!names_file) fall_back_to_environment(options);
  return parsed;
}

std::map<std::string, std::string> overrides_of(const Options& options) {
  std::map<std::string, std::string> overrides;
  if (!options.key_file.empty() && is_list_of_users(options.key_file))
    overrides.emplace("pool_passwd", options.key_file);
  if (!options.pcp_file.empty())
    overrides.emplace("pcp_conf_file", std::filesystem::absolute(options.pcp_file).string());
  if (!options.hba_file.empty())
    overrides.emplace("auth_hba_file", std::filesystem::absolute(options.hba_file).string());
  if (options.debug) overrides.emplace("log_min_messages", "debug1");
  if (options.verbose > 0) overrides.emplace("verbose", std::to_string(options.verbose));
  if (!options.user.empty()) overrides.emplace("user", options.user);
  return overrides;
}

} // namespace weir::cli
