#include "tools/console_client/options.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <boost/algorithm/string/trim.hpp>

#include "tools/command_line.h"

namespace weir::console_client {
namespace {

bool is_config_file_name(const std::string& word) {
  return word.ends_with(".ini") || word.ends_with(".conf");
}

} // namespace

bool is_console_command(const std::vector<std::string>& arguments) {
  for (std::size_t i = 0; i < arguments.size(); ++i) {
    const std::string& word = arguments[i];
    if (word == "console") return true;
    const bool takes_value = word == "-f" || word == "--config-file" || word == "--dialect";
    if (takes_value) ++i;
    const bool is_known = takes_value || word.starts_with("-f") || word.starts_with("--dialect=") ||
                          word.starts_with("--config-file=") || is_config_file_name(word);
    if (!is_known) return false;
  }
  return false;
}

ParsedOptions parse_options(const std::vector<std::string>& arguments) {
  ParsedOptions parsed;
  Options& options = parsed.options;
  std::vector<std::string> words;
  std::string dialect;
  CLI::App app("Runs commands on the admin console of the pgweir on this machine.",
               "pgweir console");
  app.set_help_flag("-h,--help", "print this help");
  app.add_option("-f,--config-file", options.config_file, "configuration file of the instance")
      ->type_name("FILE");
  app.add_option("--dialect", dialect)->check(CLI::IsMember({"pgpool", "pgbouncer"}))->group("");
  const auto format = [&](const char* name, Format value, const char* description) {
    app.add_flag_callback(
        name, [&options, value] { options.format = value; }, description);
  };
  format("-x,--expanded", Format::Expanded,
         "print one line for each column; the default for a table wider than the terminal");
  format("--table", Format::Table, "print a table, even if it is wider than the terminal");
  format("--csv", Format::Csv, "print comma-separated values");
  app.add_option("COMMAND", words, "such as SHOW POOLS or SHOW HELP; default: read standard input")
      ->type_name("");
  app.footer("Run it as root, or as the user that runs pgweir.\n"
             "Exit status: 0 on success, 1 if a command fails, 2 if there is no connection.");
  if (!tools::read_arguments(app, arguments, parsed.help, parsed.error)) return parsed;
  if (!dialect.empty())
    options.dialect = dialect == "pgpool" ? config::Dialect::Native : config::Dialect::PgBouncer;
  if (const auto name = std::ranges::find(words, "console"); name != words.end()) words.erase(name);
  // PgBouncer's command line names its file without an option.
  const bool names_file = !words.empty() && is_config_file_name(words.front()) &&
                          words.front().find(' ') == std::string::npos;
  if (names_file && options.config_file.empty()) {
    options.config_file = words.front();
    words.erase(words.begin());
  }
  if (!words.empty()) options.command = fmt::format("{}", fmt::join(words, " "));
  return parsed;
}

std::vector<std::string> split_commands(std::string_view text) {
  std::vector<std::string> commands(1);
  char quote = 0;
  for (std::size_t i = 0; i < text.size(); ++i) {
    const char c = text[i];
    if (quote == 0 && text.substr(i).starts_with("--")) {
      i = std::min(text.find('\n', i), text.size()) - 1;
    } else if (quote == 0 && c == ';') {
      commands.emplace_back();
    } else {
      commands.back() += c;
      if (c == quote) {
        quote = 0;
      } else if (quote == 0 && (c == '\'' || c == '"')) {
        quote = c;
      }
    }
  }
  for (std::string& command : commands) boost::algorithm::trim(command);
  std::erase(commands, "");
  return commands;
}

} // namespace weir::console_client
