#include "parent/password_key.h"

#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <fstream>

#include "common/base/text_lines.h"
#include "common/config/loader.h"

namespace weir::cli {
namespace {

constexpr std::size_t kMaxKey = 4096;

Result<std::string> first_line(const std::string& file) {
  std::ifstream in(file);
  std::string line(kMaxKey, '\0');
  in.read(line.data(), static_cast<std::streamsize>(line.size()));
  if (in.bad() || (!in.is_open() && errno != ENOENT)) {
    const std::string cause = std::strerror(errno);
    return invalid_setting("could not read key file \"" + file + "\": " + cause);
  }
  line.resize(static_cast<std::size_t>(in.gcount()));
  line = line.substr(0, line.find('\n'));
  if (!line.empty() && line.back() == '\r') line.pop_back();
  return line;
}

std::string variable(const char* name) {
  const char* value = std::getenv(name);
  return value != nullptr ? value : "";
}

} // namespace

bool is_list_of_users(const std::string& file) {
  const std::string text = config::read_file(file).value_or("");
  for (const std::string_view raw : text_lines(text)) {
    const std::string_view line = without_trailing_blanks(raw);
    if (line.empty() || line.front() == '#' || line.front() == ';') continue;
    return line.find(':') != std::string::npos || line.front() == '"';
  }
  return false;
}

Result<std::string> read_password_key(const std::string& file) {
  std::string path = file;
  if (path.empty()) path = variable("PGPOOLKEYFILE");
  if (!path.empty()) return first_line(path);
  // After su or sudo, HOME may name a directory that this user cannot enter.
  path = variable("HOME") + "/.pgpoolkey";
  if (variable("HOME").empty() || ::access(path.c_str(), F_OK) != 0) return std::string();
  return first_line(path);
}

} // namespace weir::cli
