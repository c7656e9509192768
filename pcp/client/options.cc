#include "pcp/client/options.h"

#include <fmt/format.h>
#include <getopt.h>

#include <algorithm>
#include <iterator>

#include "common/base/number.h"
#include "common/base/text.h"
#include "common/base/version.h"

namespace weir::pcp {
namespace {

constexpr int kMostNodes = 128;
constexpr int kHelp = 1; // what getopt returns for these
constexpr int kManual = 2;

struct Tool {
  std::string_view name;
  Command command;
  std::string_view options;
  std::string_view title;

  bool has_option(char key) const { return options.find(key) != std::string_view::npos; }
};
constexpr Tool kTools[] = {
#define TOOL(name, command, options, title) {name, Command::command, options, title},
#include "pcp/client/tools.def"
#undef TOOL
};

struct Option {
  char key;
  char letter;
  const char* name;
  std::string_view value;
  std::string_view help;
};
constexpr Option kOptions[] = {
#define OPTION(key, letter, name, value, help) {key, letter, name, value, help},
#include "pcp/client/options.def"
#undef OPTION
};

constexpr const char* kManualDescription = R"(.SH DESCRIPTION
These commands inspect and control a running proxy through PCP, the administration protocol of Pgpool\-II.
They have the options and output of the Pgpool\-II commands, and are installed in /usr/lib/pgweir/bin.
.PP
A node is a PostgreSQL server. Its number is the N of backend_hostnameN in the configuration.
.PP
The user must be listed in the proxy's pcp.conf, which is separate from the database roles.
PCP is not encrypted, so use it only locally or on a trusted network.
)";

constexpr const char* kManualEnd = R"(.SH FILES
.TP
.B ~/.pcppass
The password file. Each line has the form host:port:user:password, and the first line that matches is used.
An asterisk matches any host, port or user. The host localhost also matches a Unix socket.
Escape a colon or a backslash with a backslash.
The file is ignored if its group or other users have access to it.
.SH ENVIRONMENT
.TP
.B PCPPASSFILE
The password file to use instead of ~/.pcppass.
.SH EXIT STATUS
0 on success. 1 if the command line is invalid, the connection fails, or the proxy refuses the command.
.SH EXAMPLES
Show all nodes:
.PP
.RS
pcp_node_info \-h localhost \-U admin \-v
.RE
.PP
Switch over to node 1:
.PP
.RS
pcp_promote_node \-h localhost \-U admin \-s 1
.RE
.SH SEE ALSO
.BR pgweir (1),
.BR pgweir.conf (5),
.BR pg_md5 (1)
)";

std::vector<Option> options_of(const Tool& tool) {
  std::vector<Option> options;
  for (const Option& option : kOptions) {
    if (option.key == 'C' || tool.has_option(option.key)) options.push_back(option);
  }
  return options;
}

std::string option_text(const Option& option) {
  return fmt::format("-{}, --{}{}{}", option.letter, option.name, option.value.empty() ? "" : "=",
                     option.value);
}

std::string plain_argument(const Tool& tool) {
  if (tool.has_option('n')) return " [node-id]";
  if (tool.has_option('i')) return " [watchdog-id]";
  return tool.has_option('P') ? " [process-id]" : "";
}

std::string help_of(const Tool& tool) {
  std::string text = fmt::format("{} - {}\nUsage:\n{} [OPTION...]{}\nOptions:\n", tool.name,
                                 tool.title, tool.name, plain_argument(tool));
  for (const Option& option : options_of(tool))
    text += fmt::format("  {:<24} {}\n", option_text(option), option.help);
  return text + "\n";
}

// What the options of one line say, and what is wrong with them.
class Reader {
public:
  Reader(const Tool& tool, ClientOptions& options) : tool_(tool), options_(options) {}

  void take(const Option& option, std::string_view value) {
    Request& request = options_.request;
    switch (option.key == 'C' ? option.letter : option.key) {
    case 'n':
    case 'i':
    case 'P': take_id(option.key, value); break;
    case 'a': options_.all = true; break;
    case 'g':
      request.command = request.command == Command::PromoteNode ? Command::PromoteGracefully
                                                                : Command::DetachGracefully;
      break;
    case 'S': request.letter = 's'; break;
    case 'm':
      if (!one_of(value, {"smart", "fast", "immediate"}))
        return wrong(fmt::format(
            "Invalid shutdown mode \"{}\", must be either \"smart\" \"immediate\" or \"fast\"",
            value));
      request.letter = value[0];
      break;
    case 's':
      if (!one_of(value, {"cluster", "local"}))
        return wrong(fmt::format(
            "Invalid command scope \"{}\", must be either \"cluster\" or \"local\"", value));
      scope_ = value[0];
      break;
    case 'U': options_.user = value; break;
    case 'h': options_.host = value; break;
    case 'p':
      options_.port = number_between(value, 1, 65535).value_or(0);
      if (options_.port == 0)
        wrong(fmt::format("Invalid port number \"{}\", must be between 1 and 65535", value));
      break;
    case 'w': options_.never_ask = true; break;
    case 'W': options_.always_ask = true; break;
    case 'd': options_.debug = true; break;
    case 'v': options_.verbose = true; break;
    default: break;
    }
  }

  void take_id(char key, std::string_view value) {
    const auto id = number_between(value, 0, key == 'P' ? 2147483647 : kMostNodes - 1);
    if (!id && key == 'P') return wrong(fmt::format("Invalid process-id \"{}\"", value));
    if (!id)
      return wrong(fmt::format("Invalid {} \"{}\", must be between 0 and {}",
                               key == 'n' ? "node-id" : "watchdog-id", value, kMostNodes - 1));
    options_.request.id = *id;
    has_id_ = true;
  }

  // A word without an option: the id, if there is none yet.
  void take_word(std::string_view word) {
    const std::size_t id = tool_.options.find_first_of("niP");
    if (id != std::string_view::npos && !has_id_) return take_id(tool_.options[id], word);
    warnings +=
        fmt::format("{}: Warning: extra command-line argument \"{}\" ignored\n", tool_.name, word);
  }

  void finish() {
    Request& request = options_.request;
    const bool one_node = tool_.has_option('n') && request.command != Command::NodeInfo;
    if (one_node && !has_id_ && errors.empty()) wrong("missing node-id");
    const bool all =
        request.command == Command::NodeInfo || request.command == Command::WatchdogInfo;
    if (all && (!has_id_ || options_.all)) request.id = -1;
    if (request.command == Command::Stop && scope_ == 'c') request.command = Command::StopCluster;
    if (request.command == Command::ReloadConfig || request.command == Command::RotateLog)
      request.letter = scope_;
  }

  std::string errors;
  std::string warnings;

private:
  static bool one_of(std::string_view value, std::initializer_list<std::string_view> words) {
    return std::any_of(words.begin(), words.end(), [&](std::string_view word) {
      return value == word || value == word.substr(0, 1);
    });
  }
  void wrong(const std::string& text) { errors += fmt::format("{}: {}\n", tool_.name, text); }

  const Tool& tool_;
  ClientOptions& options_;
  char scope_ = 'l';
  bool has_id_ = false;
};

std::string try_help(const Tool& tool) {
  return fmt::format("Try \"{} --help\" for more information.\n\n", tool.name);
}

// For a manual page: hyphens as themselves.
std::string roff(std::string_view text) {
  return with_replaced(std::string(text), "-", "\\-");
}

} // namespace

ParsedLine parse_line(const std::vector<std::string>& arguments) {
  ParsedLine line;
  std::string_view name = arguments.empty() ? std::string_view() : std::string_view(arguments[0]);
  name.remove_prefix(name.rfind('/') + 1); // npos + 1 is 0
  const auto* tool = std::ranges::find(kTools, name, &Tool::name);
  if (tool == std::end(kTools)) {
    line.text = fmt::format("{}: this program must be run under one of these names:\n", name);
    for (const Tool& each : kTools)
      line.text += fmt::format("  {:<28} {}\n", each.name, each.title);
    return line;
  }
  line.options.tool = tool->name;
  line.options.request.command = tool->command;
  // a stop is smart
  line.options.request.letter = tool->command == Command::PromoteNode ? 'n' : 's';

  const std::vector<Option> known = options_of(*tool);
  std::string letters = ":"; // errors are told here, by the name of the tool
  std::vector<option> names;
  for (const Option& each : known) {
    const bool help = each.letter == '?'; // what getopt returns for anything unknown as well
    if (!help) letters += each.letter;
    if (!each.value.empty()) letters += ':';
    names.push_back({each.name, each.value.empty() ? no_argument : required_argument, nullptr,
                     help ? kHelp : each.letter});
  }
  names.push_back({"manual", no_argument, nullptr, kManual});
  names.push_back({nullptr, 0, nullptr, 0});

  std::vector<std::string> copies = arguments;
  std::vector<char*> argv;
  for (std::string& copy : copies) argv.push_back(copy.data());
  argv.push_back(nullptr);
  Reader reader(*tool, line.options);
  optind = 0; // glibc: begin anew
  opterr = 0;
  const auto count = static_cast<int>(copies.size());
  for (int found = 0;
       (found = getopt_long(count, argv.data(), letters.c_str(), names.data(), nullptr)) != -1;) {
    const bool help = found == kHelp || (found == '?' && optopt == '?');
    if (help || found == kManual || found == 'V') {
      line.kind = ParsedLine::Kind::Print;
      line.text = help ? help_of(*tool)
                  : found == kManual
                      ? client_manual()
                      : fmt::format("{} (pgweir) {}\n", tool->name, release_version());
      return line;
    }
    if (found == '?' || found == ':') {
      const std::string what =
          optopt > ' ' ? fmt::format("-- '{}'", static_cast<char>(optopt))
                       : fmt::format("\"{}\"", copies[static_cast<std::size_t>(optind - 1)]);
      line.text =
          fmt::format("{}: {} {}\n", tool->name,
                      found == ':' ? "option requires an argument" : "invalid option", what) +
          try_help(*tool);
      return line;
    }
    reader.take(*std::ranges::find(known, found, &Option::letter), optarg != nullptr ? optarg : "");
  }
  for (int i = optind; i < count; ++i) reader.take_word(argv[static_cast<std::size_t>(i)]);
  reader.finish();
  if (!reader.errors.empty()) {
    line.text = reader.errors + try_help(*tool);
    return line;
  }
  line.kind = ParsedLine::Kind::Run;
  line.text = reader.warnings;
  return line;
}

std::string client_manual() {
  std::string out = ".\\\" Made from pcp/client/tools.def and options.def\n.TH PCP 1\n.SH NAME\n"
                    "pcp \\- administration commands for pgweir and Pgpool\\-II\n.SH SYNOPSIS\n";
  for (const Tool& tool : kTools)
    out += fmt::format(".B {}\n[OPTION...]{}\n.br\n", tool.name, roff(plain_argument(tool)));
  out += kManualDescription;
  out += ".SH COMMANDS\n";
  for (const Tool& tool : kTools)
    out += fmt::format(".TP\n.B {}\n{}\n", tool.name, roff(tool.title));
  out += ".SH OPTIONS\n";
  for (const Option& option : kOptions) {
    std::string only;
    for (const Tool& tool : kTools) {
      if (tool.has_option(option.key))
        only += (only.empty() ? ".br\nOnly for " : ", ") + std::string(tool.name);
    }
    out += fmt::format(".TP\n.B {}\n{}\n{}", roff(option_text(option)), roff(option.help),
                       only.empty() ? "" : only + ".\n");
  }
  return out + kManualEnd;
}

} // namespace weir::pcp
