// The command line of "pgweir console", and the splitting of its input into commands. Pure.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/config/config.h"
#include "tools/console_client/output.h"

namespace weir::console_client {

struct Options {
  std::string config_file; // empty: search the usual places
  std::optional<config::Dialect> dialect;
  Format format = Format::Automatic;
  std::optional<std::string> command; // empty: read standard input
};

struct ParsedOptions {
  Options options;
  std::string help;  // not empty: print it and exit
  std::string error; // not empty: the arguments are invalid
};

// Whether the command is "console". Only a configuration file and its dialect may precede it.
bool is_console_command(const std::vector<std::string>& arguments);
ParsedOptions parse_options(const std::vector<std::string>& arguments);

// A command ends at a semicolon or at the end of `text`. Comments that begin with "--" are
// removed. Neither applies inside quotes.
std::vector<std::string> split_commands(std::string_view text);

} // namespace weir::console_client
