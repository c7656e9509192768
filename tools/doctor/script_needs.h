// What a shell script needs of its machine, as far as its text shows. It follows variables with
// constant values, as in Pgpool-II's samples, and ignores whatever it cannot resolve. Pure; any
// bytes.
#pragma once

#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace weir::tools {

struct SshCall {
  std::vector<std::string> options;
  std::string key_file;           // of -i, with ~ resolved; may be empty
  std::string user;               // empty: the caller's
  std::string host;               // empty: it depends on the script's arguments
  std::set<std::string> programs; // by absolute path, on the other machine
};

struct ScriptNeeds {
  // Absolute paths, and the bare names of the tools that node commands typically use.
  std::set<std::string> programs;
  std::vector<SshCall> ssh;
};

ScriptNeeds script_needs(std::string_view script, const std::string& home);

} // namespace weir::tools
