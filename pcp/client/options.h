// The command lines of the pcp_* commands, as Pgpool-II has them. Parsing, --help and the manual
// page come from the tables tools.def and options.def.
#pragma once

#include <string>
#include <vector>

#include "pcp/messages/pcp_protocol.h"

namespace weir::pcp {

struct ClientOptions {
  std::string tool; // its name
  Request request;  // what is asked of the server
  std::string host; // empty: the usual directories of sockets
  int port = 9898;
  std::string user; // empty: the name of who runs this
  bool never_ask = false;
  bool always_ask = false;
  bool all = false;
  bool debug = false;
  bool verbose = false;
};

struct ParsedLine {
  enum class Kind { Run, Print, Wrong } kind = Kind::Wrong;
  ClientOptions options; // Run; with Print and Wrong as far as it was read
  std::string text;      // Print: for standard output. Wrong: for standard error. Run: warnings
};

// ARGUMENTS: the name of the program first, with or without folders. Not from two threads at once
// (getopt).
ParsedLine parse_line(const std::vector<std::string>& arguments);

// The manual page of all commands.
std::string client_manual();

} // namespace weir::pcp
