#include "common/base/journal.h"

#include <fmt/format.h>
#include <sys/stat.h>
#include <syslog.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <string>

namespace weir::log {
namespace {

// A Unix stream socket keeps a write of this size in one piece. The journal's LineMax is 48 KiB.
constexpr std::size_t kMaxJournalLine = 32000;

int journal_priority(Level level) {
  switch (level) {
  case Level::Panic:
  case Level::Fatal: return LOG_CRIT;
  case Level::Error: return LOG_ERR;
  case Level::Warning: return LOG_WARNING;
  case Level::Notice: return LOG_NOTICE;
  case Level::Log:
  case Level::Info: return LOG_INFO;
  default: return LOG_DEBUG;
  }
}

std::size_t first_line_size(std::string_view text) {
  std::size_t size = std::min(text.find('\n'), text.size());
  if (size <= kMaxJournalLine) return size;
  // journalctl shows a line with a partial UTF-8 character as binary data.
  const auto continues_character = [](unsigned char byte) { return (byte & 0xc0U) == 0x80; };
  size = kMaxJournalLine;
  while (size > kMaxJournalLine - 3 && continues_character(static_cast<unsigned char>(text[size])))
    --size;
  return size;
}

void write_once(const std::string& line) {
  [[maybe_unused]] const auto written = ::write(STDERR_FILENO, line.data(), line.size());
}

} // namespace

bool stderr_is_journal() {
  static const bool answer = [] {
    const char* stream = std::getenv("JOURNAL_STREAM");
    struct stat status {};
    return stream != nullptr && ::fstat(STDERR_FILENO, &status) == 0 &&
           fmt::format("{}:{}", status.st_dev, status.st_ino) == stream;
  }();
  return answer;
}

void write_stderr(Level level, std::string_view text) {
  if (!stderr_is_journal()) return write_once(std::string(text) + '\n');
  while (!text.empty()) {
    const std::size_t size = first_line_size(text);
    write_once(fmt::format("<{}>{}\n", journal_priority(level), text.substr(0, size)));
    text.remove_prefix(size);
    if (text.starts_with('\n')) text.remove_prefix(1);
  }
}

} // namespace weir::log
