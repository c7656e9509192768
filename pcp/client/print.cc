#include "pcp/client/print.h"

#include <fmt/chrono.h>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <ctime>
#include <iterator>
#include <span>
#include <string_view>
#include <utility>
#include <vector>

#include "common/base/sqlstate.h"
#include "pcp/client/watchdog_text.h"

namespace weir::pcp {
namespace {

using Texts = std::vector<std::string>;

constexpr std::size_t kOldNodeFields = 12;

constexpr std::array<std::string_view, 12> kNodeTitles = {"Hostname",
                                                          "Port",
                                                          "Status",
                                                          "Weight",
                                                          "Status Name",
                                                          "Backend Status Name",
                                                          "Role",
                                                          "Backend Role",
                                                          "Replication Delay",
                                                          "Replication State",
                                                          "Replication Sync State",
                                                          "Last Status Change"};
constexpr std::array<std::string_view, 20> kCheckTitles = {"Node Id",
                                                           "Host Name",
                                                           "Port",
                                                           "Status",
                                                           "Role",
                                                           "Last Status Change",
                                                           "Total Count",
                                                           "Success Count",
                                                           "Fail Count",
                                                           "Skip Count",
                                                           "Retry Count",
                                                           "Average Retry Count",
                                                           "Max Retry Count",
                                                           "Max Health Check Duration",
                                                           "Minimum Health Check Duration",
                                                           "Average Health Check Duration",
                                                           "Last Health Check",
                                                           "Last Successful Health Check",
                                                           "Last Skip Health Check",
                                                           "Last Failed Health Check"};

// What is printed of ProcessInfo, in this order, by its place in the packet.
struct ProcessColumn {
  std::size_t place;
  std::string_view title;
};
constexpr std::size_t kDatabase = 5;
constexpr ProcessColumn kProcessColumns[] = {{kDatabase, "Database"},
                                             {6, "Username"},
                                             {1, "Start time"},
                                             {2, "Client connection count"},
                                             {11, "Major"},
                                             {12, "Minor"},
                                             {7, "Backend connection time"},
                                             {8, "Client connection time"},
                                             {10, "Client idle duration"},
                                             {9, "Client disconnection time"},
                                             {13, "Pool Counter"},
                                             {14, "Backend PID"},
                                             {15, "Connected"},
                                             {0, "PID"},
                                             {4, "Backend ID"},
                                             {16, "Status"},
                                             {17, "Load balance node"},
                                             {18, "client_host"},
                                             {19, "client_port"},
                                             {20, "statement"}};

std::unexpected<Error> senseless(std::string_view what) {
  return fail(make_error(sqlstate::kProtocolViolation,
                         fmt::format("the server's reply lacks the {}", what)));
}

std::string one_line(std::span<const std::string> texts) {
  return fmt::format("{}\n", fmt::join(texts, " "));
}

std::string titled(std::span<const std::string_view> titles, std::span<const std::string> texts) {
  std::size_t width = 0;
  for (const std::string_view title : titles) width = std::max(width, title.size());
  std::string out;
  for (std::size_t i = 0; i < texts.size() && i < titles.size(); ++i)
    out += fmt::format("{:<{}} : {}\n", titles[i], width, texts[i]);
  return out + "\n";
}

std::string local_time(const std::string& epoch) {
  const std::time_t time = std::strtoll(epoch.c_str(), nullptr, 10);
  std::tm local{};
  constexpr std::time_t kYear9999 = 253'370'764'800; // fmt cannot print every year
  if (time < 0 || time > kYear9999 || localtime_r(&time, &local) == nullptr) return epoch;
  return fmt::format("{:%Y-%m-%d %H:%M:%S}", local);
}

std::string word(std::string_view number, std::span<const std::string_view> words) {
  const std::size_t index = number.size() == 1 && number[0] >= '0'
                                ? static_cast<std::size_t>(number[0] - '0')
                                : words.size();
  return index < words.size() ? std::string(words[index]) : "unknown";
}

std::string seconds(const std::string& microseconds, bool with_unit) {
  const double value = std::strtod(microseconds.c_str(), nullptr) / 1e6;
  if (!with_unit) return fmt::format("{:.6f}", value);
  return fmt::format("{:.6f} second{}", value, value >= 2 ? "s" : "");
}

Result<Texts> node_texts(Texts fields, bool verbose) {
  static constexpr std::array<std::string_view, 4> kStatus = {"unused", "waiting", "up", "down"};
  static constexpr std::array<std::string_view, 4> kRole = {"main", "replica", "primary",
                                                            "standby"};
  if (fields.size() < kOldNodeFields) return senseless("expected node fields");
  if (fields.size() > kOldNodeFields) { // from 4.4 on, with the unit before the delay
    if (fields[8] == "1") fields[9] = seconds(fields[9], verbose);
    fields.erase(fields.begin() + 8);
  }
  const auto or_none = [](const std::string& text) {
    return text.empty() ? std::string("none") : text;
  };
  return Texts{fields[0],
               fields[1],
               fields[2],
               fmt::format("{:.6f}", std::strtod(fields[5].c_str(), nullptr) / kWholeWeight),
               fields[3] == "1" ? "quarantine" : word(fields[2], kStatus),
               fields[4],
               word(fields[6], kRole),
               fields[7],
               fields[8],
               or_none(fields[9]),
               or_none(fields[10]),
               local_time(fields[11])};
}

Result<std::string> print_nodes(const Reply& reply, bool verbose) {
  std::string out;
  for (const Texts& row : reply.rows) {
    const auto texts = node_texts(row, verbose);
    if (!texts) return fail(texts.error());
    out += verbose ? titled(kNodeTitles, *texts) : one_line(*texts);
  }
  return out;
}

std::string print_processes(const Reply& reply, const ClientOptions& options) {
  std::string out;
  for (const Texts& row : reply.rows) {
    if (!options.all && (row.size() <= kDatabase || row[kDatabase].empty())) continue;
    Texts texts;
    std::vector<std::string_view> titles;
    for (const ProcessColumn& column : kProcessColumns) {
      if (column.place >= row.size()) continue;
      texts.push_back(row[column.place]);
      titles.push_back(column.title);
    }
    // The width is that of the longest title that there is, whatever came.
    out += options.verbose ? titled(titles, texts) : one_line(texts);
  }
  return out.empty() ? "No process information available\n\n" : out;
}

std::string print_process_ids(const Texts& last, bool verbose) {
  std::string out = verbose ? "No \t | \t PID\n_____________________\n" : "";
  for (std::size_t i = 1; i < last.size(); ++i)
    out += verbose ? fmt::format("{} \t | \t {}\n", i - 1, last[i]) : last[i] + " ";
  out += "\n";
  return verbose ? out + fmt::format("Total Processes:{}\n", last.empty() ? 0 : last.size() - 1)
                 : out;
}

std::string print_status(const Reply& reply, bool verbose) {
  std::string out;
  for (std::size_t i = 0; i < reply.rows.size(); ++i) {
    Texts row = reply.rows[i];
    row.resize(3);
    out += verbose ? fmt::format("Name [{:3}]:\t{}\nValue:      \t{}\nDescription:\t{}\n\n", i,
                                 row[0], row[1], row[2])
                   : fmt::format("name : {}\nvalue: {}\ndesc : {}\n\n", row[0], row[1], row[2]);
  }
  return out;
}

} // namespace

Result<std::string> print_reply(const ClientOptions& options, const Reply& reply) {
  const bool verbose = options.verbose;
  switch (options.request.command) {
  case Command::NodeCount:
    if (reply.last.empty()) return senseless("number of nodes");
    return verbose ? "Node Count\n____________\n " + reply.last[0] + "\n" : reply.last[0] + "\n";
  case Command::NodeInfo: return print_nodes(reply, verbose);
  case Command::HealthCheckStats:
    return verbose ? titled(kCheckTitles, reply.last) : one_line(reply.last);
  case Command::ProcessCount: return print_process_ids(reply.last, verbose);
  case Command::ProcessInfo: return print_processes(reply, options);
  case Command::PoolStatus: return print_status(reply, verbose);
  case Command::WatchdogInfo:
    return reply.last.empty() ? Result<std::string>(senseless("members"))
                              : print_watchdog(reply.last[0], verbose);
  default: return options.tool + " -- Command Successful\n";
  }
}

std::string print_error(const Error& error) {
  // Found out here and not told by a server.
  if (error.sqlstate == sqlstate::kConnectionFailure)
    return fmt::format("ERROR: {}\n", error.message);
  std::string out = fmt::format("{}:  {}\n", severity_text(error.severity), error.message);
  if (!error.detail.empty()) out += fmt::format("DETAIL:  {}\n", error.detail);
  if (!error.hint.empty()) out += fmt::format("HINT:  {}\n", error.hint);
  return out + "\n";
}

} // namespace weir::pcp
