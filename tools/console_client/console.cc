#include "tools/console_client/console.h"

#include <fmt/format.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <boost/algorithm/string/predicate.hpp>
#include <boost/algorithm/string/trim.hpp>
#include <cerrno>
#include <clocale>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <memory>

#include "common/base/sqlstate.h"
#include "common/pgclient/libpq.h"
#include "tools/console_client/instance.h"
#include "tools/console_client/options.h"
#include "tools/console_client/output.h"

namespace weir::console_client {
namespace {

enum class ExitStatus : std::uint8_t { Success = 0, CommandFailed = 1, NoConnection = 2 };

// Shared with the handler of SIGINT.
struct Interrupts {
  std::atomic<PGcancel*> running{nullptr}; // set while a command runs
  std::atomic<bool> seen{false};
};
Interrupts& interrupts() {
  static Interrupts instance;
  return instance;
}

// Not every command can be canceled, so a second Ctrl-C ends the program.
void on_interrupt(int /*signal*/) {
  const int saved = errno;
  PGcancel* running = interrupts().running;
  if (interrupts().seen.exchange(true) && running != nullptr) ::_exit(128 + SIGINT);
  std::array<char, 256> error{};
  if (running != nullptr && PQcancel(running, error.data(), error.size()) != 0) {
    constexpr std::string_view kSent = "Cancel request sent. Press Ctrl-C again to quit.\n";
    [[maybe_unused]] const auto written = ::write(STDERR_FILENO, kSent.data(), kSent.size());
  }
  errno = saved;
}

void print_message(const std::string& text) {
  std::fputs(printable(text, "\n\t").c_str(), stderr);
}

ExitStatus report(const Error& error) {
  print_message(fmt::format("pgweir: {}\n", error.message));
  if (!error.detail.empty()) print_message(fmt::format("DETAIL:  {}\n", error.detail));
  if (!error.hint.empty()) print_message(fmt::format("HINT:  {}\n", error.hint));
  return ExitStatus::NoConnection;
}

// PGHOSTADDR, PGSERVICE, PGOPTIONS and others apply even beside explicit connection parameters.
void clear_libpq_environment() {
  std::vector<std::string> names;
  for (char** entry = environ; *entry != nullptr; ++entry) {
    const std::string_view variable = *entry;
    if (variable.starts_with("PG")) names.emplace_back(variable.substr(0, variable.find('=')));
  }
  for (const std::string& name : names) ::unsetenv(name.c_str());
}

Result<BlockingConnection> log_in(const Instance& instance) {
  clear_libpq_environment();
  BlockingConnection connection(
      "user=pgweir dbname=pgweir application_name='pgweir console' connect_timeout=10 passfile=/nonexistent",
      {{"host", instance.directory}, {"port", std::to_string(instance.port)}});
  if (!connection.is_connected())
    return fail(make_error(
        sqlstate::kConnectionFailure, "could not log in to the console",
        boost::algorithm::trim_copy(std::string(PQerrorMessage(connection.get()))),
        "If another program has this socket, name pgweir's configuration file with -f."));
  PQsetNoticeProcessor(
      connection.get(), [](void*, const char* text) { print_message(text); }, nullptr);
  return connection;
}

std::optional<std::size_t> terminal_width() {
  if (::isatty(STDOUT_FILENO) == 0) return std::nullopt;
  winsize size{};
  const bool is_known = ::ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) == 0 && size.ws_col > 0;
  return is_known ? size.ws_col : 80;
}

Table table_of(const PGresult* result) {
  // int8, int2, int4, oid, float4, float8, numeric
  constexpr std::array<Oid, 7> kNumberTypes{20, 21, 23, 26, 700, 701, 1700};
  Table table;
  for (int column = 0; column < PQnfields(result); ++column)
    table.columns.push_back(
        {PQfname(result, column), std::ranges::count(kNumberTypes, PQftype(result, column)) > 0});
  for (int row = 0; row < PQntuples(result); ++row) {
    auto& values = table.rows.emplace_back();
    for (int column = 0; column < PQnfields(result); ++column)
      values.emplace_back(PQgetvalue(result, row, column));
  }
  return table;
}

class ConsoleSession {
public:
  ConsoleSession(BlockingConnection connection, Format format)
      : connection_(std::move(connection)), cancel_(PQgetCancel(connection_.get()), PQfreeCancel),
        format_(format) {}

  // Stops at the first command that fails.
  ExitStatus run_commands(std::string_view text) {
    for (const std::string& command : split_commands(text)) {
      if (interrupts().seen) return ExitStatus::CommandFailed;
      if (const ExitStatus status = execute(command); status != ExitStatus::Success) return status;
    }
    return ExitStatus::Success;
  }

  // A script stops at its first failure, because later commands may depend on that one.
  ExitStatus run_script() {
    while (const auto line = read_line()) {
      if (is_quit(*line)) break;
      if (const ExitStatus status = run_commands(*line); status != ExitStatus::Success)
        return status;
    }
    return interrupts().seen ? ExitStatus::CommandFailed : ExitStatus::Success;
  }

  ExitStatus run_interactively() {
    std::fputs("Type SHOW HELP for the commands, \\x for expanded output, and \\q to quit.\n",
               stderr);
    for (;;) {
      interrupts().seen = false;
      std::fputs("pgweir=# ", stderr);
      const auto line = read_line();
      if (!line) std::fputs("\n", stderr);
      if (!line && interrupts().seen) continue;
      if (!line || is_quit(*line)) return ExitStatus::Success;
      if (*line == "\\x") {
        toggle_expanded();
        continue;
      }
      const bool wants_help = *line == "\\?" || boost::algorithm::iequals(*line, "help");
      if (run_commands(wants_help ? "SHOW HELP" : *line) == ExitStatus::NoConnection)
        return ExitStatus::NoConnection;
    }
  }

private:
  void toggle_expanded() {
    format_ = format_ == Format::Expanded ? Format::Table : Format::Expanded;
    fmt::print(stderr, "Expanded display is {}.\n", format_ == Format::Table ? "off" : "on");
  }

  static bool is_quit(const std::string& line) {
    return line == "\\q" || line == "quit" || line == "exit";
  }

  // Empty at the end of the input, and after Ctrl-C.
  static std::optional<std::string> read_line() {
    std::clearerr(stdin);
    std::string line;
    int c = 0;
    while ((c = std::getchar()) != EOF && c != '\n') line += static_cast<char>(c);
    if (c == EOF && (line.empty() || interrupts().seen)) return std::nullopt;
    return boost::algorithm::trim_copy(line);
  }

  ExitStatus execute(const std::string& command) {
    interrupts().running = cancel_.get();
    const LibpqResult result = connection_.execute(command);
    interrupts().running = nullptr;
    const ExecStatusType status = PQresultStatus(result.get());
    if (status != PGRES_TUPLES_OK && status != PGRES_COMMAND_OK) {
      const bool is_lost = !connection_.is_connected();
      // A process that has obeyed SHUTDOWN may exit before it replies.
      if (is_lost && boost::algorithm::istarts_with(command, "shutdown"))
        return ExitStatus::Success;
      print_message(PQerrorMessage(connection_.get()));
      return is_lost ? ExitStatus::NoConnection : ExitStatus::CommandFailed;
    }
    const std::string text = status == PGRES_TUPLES_OK
                                 ? format_table(table_of(result.get()), format_, terminal_width())
                                 : printable(PQcmdStatus(result.get())) + '\n';
    if (std::fputs(text.c_str(), stdout) != EOF && std::fflush(stdout) == 0)
      return ExitStatus::Success;
    std::perror("pgweir: could not write the result");
    return ExitStatus::CommandFailed;
  }

  BlockingConnection connection_;
  std::unique_ptr<PGcancel, decltype(&PQfreeCancel)> cancel_;
  Format format_;
};

ExitStatus connect_and_run(const Options& options) {
  const auto instance = find_instance(options);
  if (!instance) return report(instance.error());
  if (!instance->guessed_file.empty() && ::isatty(STDERR_FILENO) != 0)
    print_message(fmt::format("pgweir: using \"{}\"\n", instance->guessed_file));
  if (const Status switched = become_user_of(*instance); !switched) return report(switched.error());
  auto connection = log_in(*instance);
  if (!connection) return report(connection.error());
  ConsoleSession session(*std::move(connection), options.format);
  struct sigaction action {}; // without SA_RESTART, so that Ctrl-C ends the wait for a line
  action.sa_handler = on_interrupt;
  ::sigaction(SIGINT, &action, nullptr);
  if (options.command) return session.run_commands(*options.command);
  return ::isatty(STDIN_FILENO) != 0 ? session.run_interactively() : session.run_script();
}

} // namespace

Result<Table> query_console(const std::string& config_file, const std::string& command) {
  Options options;
  options.config_file = config_file;
  const auto instance = find_instance(options);
  if (!instance) return fail(instance.error());
  WEIR_TRY(become_user_of(*instance));
  const auto connection = log_in(*instance);
  if (!connection) return fail(connection.error());
  const LibpqResult result = connection->execute(command);
  if (PQresultStatus(result.get()) == PGRES_TUPLES_OK) return table_of(result.get());
  return fail(make_error(sqlstate::kInternalError, connection->brief_error()));
}

int run_console(const std::vector<std::string>& arguments) {
  const ParsedOptions parsed = parse_options(arguments);
  if (!parsed.help.empty()) {
    std::fputs(parsed.help.c_str(), stdout);
    return 0;
  }
  std::setlocale(LC_CTYPE, "C.UTF-8");
  const ExitStatus status = parsed.error.empty()
                                ? connect_and_run(parsed.options)
                                : report(make_error(sqlstate::kSyntaxError, parsed.error, {},
                                                    "Try \"pgweir console --help\"."));
  return static_cast<int>(status);
}

} // namespace weir::console_client
