// What the commands do alike with their tables of options.
#pragma once

#include <CLI/CLI.hpp>
#include <boost/algorithm/string/replace.hpp>
#include <string>
#include <vector>

namespace weir::tools {

// False if the command must not run. It has then set `help` or `error`.
inline bool read_arguments(CLI::App& app, const std::vector<std::string>& arguments,
                           std::string& help, std::string& error) {
  try {
    app.parse(std::vector<std::string>(arguments.rbegin(), arguments.rend()));
    return true;
  } catch (const CLI::CallForHelp&) {
    help = app.help();
  } catch (const CLI::ParseError& failure) {
    error = failure.what();
  }
  return false;
}

// The visible options as paragraphs of a manual page.
inline std::string manual_entries(const CLI::App& app) {
  std::string out;
  for (const CLI::Option* option : app.get_options()) {
    if (option->get_group().empty() || option->get_positional()) continue;
    const std::string type = option->get_type_name();
    out += ".TP\n.B " + option->get_name(false, true) + (type.empty() ? "" : " " + type) + "\n" +
           option->get_description() + "\n";
  }
  return boost::replace_all_copy(out, "-", "\\-");
}

} // namespace weir::tools
