#include "tools/password/password_tool.h"

#include <pwd.h>
#include <unistd.h>

#include <cstdio>
#include <cstring>
#include <iostream>

#include "common/base/text_lines.h"
#include "common/config/loader.h"

namespace weir::tools {
namespace {

enum class Action { Run, Help, Usage };

// Also removes the secret from the process title.
std::string take_secret(char* argument) {
  std::string secret = argument;
  std::memset(argument, 'x', secret.size());
  return secret;
}

Action parse_arguments(const Tool& tool, int argc, char** argv, ToolOptions& out) {
  std::vector<option> options{{"help", no_argument, nullptr, 'h'},
                              {"prompt", no_argument, nullptr, 'p'},
                              {"username", required_argument, nullptr, 'u'},
                              {"config-file", required_argument, nullptr, 'f'},
                              {"input-file", required_argument, nullptr, 'i'}};
  for (const option& own : tool.own_options) options.push_back(own);
  std::string letters;
  for (const option& each : options)
    letters.append(1, static_cast<char>(each.val)).append(each.has_arg == no_argument ? "" : ":");
  options.emplace_back();
  for (int letter = 0;
       (letter = ::getopt_long(argc, argv, letters.c_str(), options.data(), nullptr)) != -1;) {
    switch (letter) {
    case 'p': out.prompt = true; break;
    case 'P': out.prompt_for_key = true; break;
    case 'm': out.update = true; break;
    case 'u': out.user = optarg; break;
    case 'f': out.config_file = optarg; break;
    case 'i': out.input_file = optarg; break;
    case 'k': out.key_file = optarg; break;
    case 'K': out.key = take_secret(optarg); break;
    case 'h': return Action::Help;
    default: return Action::Usage;
    }
  }
  if (optind < argc) out.password = take_secret(argv[optind++]);
  const bool has_input = out.password || out.prompt || !out.input_file.empty();
  return optind == argc && has_input ? Action::Run : Action::Usage;
}

} // namespace

int run_tool(const Tool& tool, int argc, char** argv) {
  ToolOptions options;
  if (const Action action = parse_arguments(tool, argc, argv, options); action != Action::Run) {
    std::fputs(tool.usage, action == Action::Help ? stdout : stderr);
    return action == Action::Help ? 0 : 1;
  }
  Status status = tool.run(options);
  if (std::fflush(stdout) != 0) status = invalid_setting("could not write to standard output");
  if (!status) std::fprintf(stderr, "%s: %s\n", tool.name, status.error().one_line().c_str());
  return status ? 0 : 1;
}

Result<std::string> prompt_secret(const std::string& prompt) {
  std::string line;
  if (::isatty(STDIN_FILENO) == 0) {
    std::getline(std::cin, line);
  } else if (const char* typed = ::getpass((prompt + ": ").c_str())) {
    line = typed;
  }
  const auto lines = text_lines(line);
  if (lines.empty() || lines[0].empty()) return invalid_setting(prompt + " not provided");
  return std::string(lines[0]);
}

Result<Credential> single_credential(const ToolOptions& options, const std::string& prompt) {
  const auto password = options.prompt ? prompt_secret(prompt) : options.password.value_or("");
  if (!password) return fail(password.error());
  if (!options.update) return Credential{{}, *password};
  if (password->empty()) return invalid_setting("an empty password cannot be stored");
  if (options.user) return Credential{*options.user, *password};
  const passwd* const self = ::getpwuid(::getuid());
  if (self == nullptr) return invalid_setting("could not determine the user name; use --username");
  return Credential{self->pw_name, *password};
}

Result<std::vector<InputLine>> read_input_file(const std::string& path) {
  std::printf("trying to read username:password pairs from file %s\n", path.c_str());
  const auto text = config::read_file(path);
  if (!text) return invalid_setting(path + ": " + text.error().message);
  std::vector<InputLine> lines;
  for (std::string_view raw : text_lines(*text)) {
    raw = without_trailing_blanks(raw);
    InputLine line{static_cast<int>(lines.size() + 1), raw.empty(), {}};
    if (raw.find_first_of(std::string_view("\0\r", 2)) != std::string_view::npos) {
      return invalid_setting(path + ":" + std::to_string(line.number) +
                             ": NUL or carriage return; save the file as UTF-8 with LF or CRLF");
    }
    const std::size_t colon = raw.find(':');
    if (colon != std::string_view::npos && colon > 0 && colon + 1 < raw.size() && raw[0] != '#')
      line.credential = {std::string(raw.substr(0, colon)), std::string(raw.substr(colon + 1))};
    lines.push_back(std::move(line));
  }
  return lines;
}

Status store_credentials(const ToolOptions& options, const std::vector<Credential>& credentials) {
  const auto loaded = config::load({options.config_file, config::pgweir_environment(), {}});
  if (!loaded.config) return invalid_setting(config::conf_error_text(loaded.errors.front()));
  const std::string path = loaded.config->resolve_path(loaded.config->pool_passwd);
  if (path.empty()) return invalid_setting(options.config_file + ": pool_passwd is empty");
  const Status status = update_password_file(path, credentials);
  return status ? status : invalid_setting(path + ": " + status.error().message);
}

} // namespace weir::tools
