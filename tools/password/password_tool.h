// The command line, input and output that pg_md5 and pg_enc share.
#pragma once

#include <getopt.h>

#include <optional>
#include <span>
#include <string>
#include <vector>

#include "common/base/result.h"
#include "tools/password/password_update.h"

namespace weir::tools {

struct ToolOptions {
  bool prompt = false;
  bool prompt_for_key = false;
  bool update = false;
  std::string config_file = "/etc/pgweir/pgweir.conf";
  std::string input_file;
  std::string key_file;
  std::optional<std::string> key;
  std::optional<std::string> user;
  std::optional<std::string> password;
};

struct Tool {
  const char* name;
  const char* usage;
  std::span<const option> own_options;
  Status (*run)(const ToolOptions&);
};

// Returns the exit status.
int run_tool(const Tool& tool, int argc, char** argv);

// Reads a non-empty line of standard input. On a terminal, shows the prompt and hides the input.
Result<std::string> prompt_secret(const std::string& prompt);
// The user and password of the command line or the prompt.
Result<Credential> single_credential(const ToolOptions& options, const std::string& prompt);

struct InputLine {
  int number = 0;
  bool blank = false;
  std::optional<Credential> credential; // empty if the line is not user:password
};
Result<std::vector<InputLine>> read_input_file(const std::string& path);

// Updates the password file that the configuration names.
Status store_credentials(const ToolOptions& options, const std::vector<Credential>& credentials);

} // namespace weir::tools
