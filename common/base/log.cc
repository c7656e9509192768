#include "common/base/log.h"

#include <fmt/chrono.h>
#include <sys/time.h>
#include <syslog.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <boost/json.hpp>
#include <cstdint>
#include <ctime>

#include "common/base/journal.h"
#include "common/base/log_file.h"
#include "common/base/utf8.h"

namespace weir::log {
namespace {

// The journal has its own timestamp. A log_line_prefix other than the default stays as it is.
std::string_view journal_prefix(const Settings& settings) {
  if (settings.as_pgbouncer) return {};
  if (settings.line_prefix == Settings().line_prefix) return "%a pid %p: ";
  return settings.line_prefix;
}

struct State {
  Settings settings;
  std::string process_name = "main";
  std::uint64_t lines = 0;
  bool detached = false;
  bool quiet = false;
};

// One process, one thread, one sink: the only global of the program, reached through these
// functions alone.
State& state() {
  static State instance;
  return instance;
}

constexpr std::array<std::string_view, 12> kLevelNames = {"DEBUG", "DEBUG", "DEBUG",  "DEBUG",
                                                          "DEBUG", "INFO",  "NOTICE", "WARNING",
                                                          "ERROR", "LOG",   "FATAL",  "PANIC"};

std::string time_text(bool milliseconds, bool with_zone = false) {
  timeval now{};
  gettimeofday(&now, nullptr);
  std::tm local{};
  localtime_r(&now.tv_sec, &local);
  std::string text = fmt::format("{:%Y-%m-%d %H:%M:%S}", local);
  if (milliseconds) text += fmt::format(".{:03}", now.tv_usec / 1000);
  if (!with_zone) return text;
  text[text.find(' ')] = 'T'; // RFC 3339
  const long minutes = std::abs(local.tm_gmtoff) / 60;
  return fmt::format("{}{}{:02}:{:02}", text, local.tm_gmtoff < 0 ? '-' : '+', minutes / 60,
                     minutes % 60);
}

std::string json_line(Level level, const Context& context, std::string_view message) {
  boost::json::object line{{"timestamp", time_text(true, true)},
                           {"level", kLevelNames.at(static_cast<std::size_t>(level))},
                           {"pid", getpid()},
                           {"process", state().process_name},
                           {"message", valid_utf8(message)}};
  for (const auto& [key, value] :
       {std::pair("client", context.client), std::pair("user", context.user),
        std::pair("database", context.database), std::pair("application", context.application)}) {
    if (!value.empty()) line[key] = valid_utf8(value);
  }
  if (context.node >= 0) line["node"] = context.node;
  return boost::json::serialize(line);
}

void append_context(std::string& line, const Context& context, Verbosity verbosity) {
  if (verbosity == Verbosity::Terse) return;
  const std::size_t start = line.size();
  const auto add = [&](std::string_view key, std::string_view value) {
    if (!value.empty())
      line += fmt::format(" {}{}={}", line.size() == start ? "[" : "", key, value);
  };
  add("client", context.client);
  add("user", context.user);
  add("database", context.database);
  if (verbosity == Verbosity::Verbose) add("application", context.application);
  if (context.node >= 0) add("node", std::to_string(context.node));
  if (line.size() > start) line += ']';
}

// Any field may come from a client, and none may start another line or control a terminal.
void blank_controls(std::string& line) {
  std::ranges::replace_if(
      line, [](unsigned char c) { return c < 0x20 || c == 0x7f; }, ' ');
  for (const std::string_view separator : {"\u0085", "\u2028", "\u2029"}) {
    for (auto at = line.find(separator); at != line.npos; at = line.find(separator, at))
      line.replace(at, separator.size(), separator.size(), ' ');
  }
}

void append_escape(std::string& line, char escape, const Context& context) {
  switch (escape) {
  case 'a':
    line +=
        context.application.empty() ? std::string_view(state().process_name) : context.application;
    break;
  case 'p': line += std::to_string(getpid()); break;
  case 'P': line += state().process_name; break;
  case 'u': line += context.user; break;
  case 'd': line += context.database; break;
  case 'r': line += context.client; break;
  case 'n':
    if (context.node >= 0) line += std::to_string(context.node);
    break;
  case 'l': line += std::to_string(state().lines); break;
  case 't': line += time_text(false); break;
  case 'm': line += time_text(true); break;
  case '%': line += '%'; break;
  default: break;
  }
}

std::string pgbouncer_prefix(Level level, const Context& context, bool with_time) {
  std::string line;
  if (with_time) {
    const std::time_t now = std::time(nullptr);
    std::tm local{};
    localtime_r(&now, &local);
    const bool plain = level == Level::Info || level == Level::Notice;
    line = fmt::format("{} {} [{}] {} ", time_text(true), local.tm_zone, getpid(),
                       plain ? "LOG" : kLevelNames.at(static_cast<std::size_t>(level)));
  }
  if (context.client.empty()) return line;
  std::string host(context.client == "[local]" ? "unix" : context.client);
  if (host.find(':') != std::string::npos) host = '[' + host + ']';
  return fmt::format("{}{}-{:#x}: {}/{}@{}:{} ", line, context.side != 0 ? context.side : 'C',
                     context.id, context.database.empty() ? "(nodb)" : context.database,
                     context.user.empty() ? "(nouser)" : context.user, host, context.port);
}

// Formats a line as it is written, without the newline.
std::string format_line(std::string_view prefix, Level level, const Context& context,
                        std::string_view message) {
  const Settings& settings = state().settings;
  if (settings.json) return json_line(level, context, message);
  std::string line;
  if (settings.as_pgbouncer) {
    line = pgbouncer_prefix(level, context, !prefix.empty()).append(message);
    blank_controls(line);
    return line;
  }
  line.reserve(prefix.size() + message.size() + 64);
  for (std::size_t i = 0; i < prefix.size(); ++i) {
    if (prefix[i] == '%' && i + 1 < prefix.size()) {
      append_escape(line, prefix[++i], context);
    } else {
      line += prefix[i];
    }
  }
  line += kLevelNames.at(static_cast<std::size_t>(level));
  line += ":  ";
  line += message;
  append_context(line, context, context.verbosity.value_or(settings.verbosity));
  blank_controls(line);
  return line;
}

int syslog_priority(Level level) {
  if (level >= Level::Panic) return LOG_CRIT;
  if (level == Level::Fatal) return LOG_ERR;
  if (level == Level::Log) return LOG_INFO;
  if (level == Level::Error) return LOG_WARNING;
  if (level == Level::Warning || level == Level::Notice) return LOG_NOTICE;
  return level == Level::Info ? LOG_INFO : LOG_DEBUG;
}

} // namespace

void configure(const Settings& settings) {
  State& s = state();
  s.settings = settings;
  closelog();
  openlog(s.settings.syslog_ident.c_str(), LOG_PID | (settings.to_syslog ? LOG_NDELAY : 0),
          settings.syslog_facility);
}

void detach() {
  state().detached = true;
}

void quiet() {
  state().quiet = true;
}

void set_process_name(std::string name) {
  state().process_name = std::move(name);
}

bool enabled(Level level, const Context& context) {
  // As PostgreSQL: LOG ranks between ERROR and FATAL, so it is shown at every setting up to log.
  return level >= context.min_level.value_or(state().settings.min_level);
}

void write(Level level, const Context& context, std::string_view message) {
  State& s = state();
  ++s.lines;
  const int file = file_descriptor();
  const bool to_stderr = s.settings.to_stderr && !s.detached && !s.quiet &&
                         (file < 0 || !s.settings.file_replaces_stderr);
  const bool to_journal = to_stderr && stderr_is_journal();
  if (to_journal)
    write_stderr(level, format_line(journal_prefix(s.settings), level, context, message));
  const int plain_stderr = to_stderr && !to_journal ? STDERR_FILENO : -1;
  if (plain_stderr >= 0 || file >= 0) {
    const std::string line = format_line(s.settings.line_prefix, level, context, message) + '\n';
    for (const int fd : {file, plain_stderr}) {
      if (fd < 0) continue;
      [[maybe_unused]] auto written = ::write(fd, line.data(), line.size());
    }
  }
  if (s.settings.to_syslog || (s.detached && file < 0))
    syslog(syslog_priority(level), "%s", format_line({}, level, context, message).c_str());
}

} // namespace weir::log
