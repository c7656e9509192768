#include "watchdog/etcd_member/member_process.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <charconv>

#include "common/command/placeholders.h"
#include "common/etcd/http_client.h"

namespace weir::watchdog {
namespace {

using Cause = MemberEnd::Cause;

constexpr std::size_t kLongestReason = 200;
constexpr std::size_t kLinesKept = 40;

struct Symptom {
  std::string_view words;
  Cause cause;
};
// As etcd 3.4 and 3.5 put it. The first that fits counts.
constexpr std::array kSymptoms{
    Symptom{"no space left on device", Cause::DiskFull},
    Symptom{"disk quota exceeded", Cause::DiskFull},
    Symptom{"address already in use", Cause::AddressTaken},
    Symptom{"cannot assign requested address", Cause::AddressTaken},
    Symptom{"permission denied", Cause::Denied},
    Symptom{"operation not permitted", Cause::Denied},
    Symptom{"has been permanently removed", Cause::Removed},
    Symptom{"has already been bootstrapped", Cause::Damaged}, // its log is gone
    Symptom{"invalid database", Cause::Damaged},
    Symptom{"version mismatch", Cause::Damaged},
    Symptom{"checksum", Cause::Damaged},
    Symptom{"crc mismatch", Cause::Damaged},
    Symptom{"wal: ", Cause::Damaged},
    Symptom{"snap: ", Cause::Damaged},
    Symptom{"failed to recover", Cause::Damaged},
    Symptom{"file already closed", Cause::Damaged},
    Symptom{"input/output error", Cause::Damaged},
    Symptom{"panic: ", Cause::Damaged},
};

std::string_view words(Cause cause) {
  switch (cause) {
  case Cause::NoProgram: return "etcd is not installed (Debian package etcd-server)";
  case Cause::DiskFull: return "the disk that holds the etcd directory is full";
  case Cause::AddressTaken: return "etcd cannot listen on its address and ports";
  case Cause::Denied: return "etcd has no permission to use its directory or ports";
  case Cause::Removed: return "the other members have removed the local etcd from the cluster";
  case Cause::Damaged: return "the local etcd data is damaged";
  case Cause::Other: return "etcd has exited";
  }
  return "";
}

// The value of "error" or "msg" in a line that etcd writes as JSON, else the line.
std::string_view reason_in(std::string_view line) {
  for (const std::string_view field : {"\"error\":\"", "\"msg\":\""}) {
    const std::size_t begin = line.find(field);
    if (begin == std::string_view::npos) continue;
    const std::string_view rest = line.substr(begin + field.size());
    std::size_t end = 0;
    while (end < rest.size() && rest[end] != '"') end += rest[end] == '\\' ? 2U : 1U;
    return rest.substr(0, std::min(end, kLongestReason));
  }
  return line.substr(0, kLongestReason);
}

bool matters(std::string_view line) {
  for (const std::string_view word : {"\"level\":\"fatal\"", "\"level\":\"panic\"",
                                      "panic: ", "\"level\":\"error\"", "failed to verify flags"}) {
    if (line.find(word) != std::string_view::npos) return true;
  }
  return false;
}

// Text that is no log record. Records are JSON, or in parts of 3.4 start with a date.
bool is_plain_text(std::string_view line) {
  return !line.empty() && !line.starts_with('{') && (line.front() < '0' || line.front() > '9');
}

bool is_fatal_text_record(std::string_view line) {
  return line.find(" C | ") != std::string_view::npos ||
         line.find(" E | etcdmain: ") != std::string_view::npos;
}

// Clears the environment, because etcd takes any of its options from there. A SIGHUP to every
// process of the service must not end it.
std::string exec_line(const std::string& program) {
  return fmt::format(
      "command -v {0} >/dev/null || exit 127\ntrap '' HUP USR1 USR2\nexec env -i PATH=\"$PATH\" {0}",
      command::quoted(program));
}

} // namespace

std::string version_command(const std::string& program) {
  return exec_line(program) + " --version";
}

std::optional<EtcdVersion> parse_etcd_version(std::string_view output) {
  constexpr std::string_view kLabel = "etcd Version: ";
  const std::size_t label = output.find(kLabel);
  if (label == std::string_view::npos) return std::nullopt;
  const char* const end = output.data() + output.size();
  EtcdVersion version;
  const auto [dot, error] =
      std::from_chars(output.data() + label + kLabel.size(), end, version.major);
  if (error != std::errc() || dot == end || *dot != '.') return std::nullopt;
  if (std::from_chars(dot + 1, end, version.minor).ec != std::errc()) return std::nullopt;
  return version;
}

std::string member_command(const MemberLaunch& launch, std::optional<EtcdVersion> version) {
  const auto older_than = [&](EtcdVersion other) { return version && *version < other; };
  const bool tls = !launch.tls_folder.empty();
  const auto listen = [&](int port) { return Endpoint{launch.listen_address, port, tls}.url(); };
  std::string line = exec_line(launch.program);
  const auto add = [&line](std::string_view name, std::string_view value) {
    line += fmt::format(" --{} {}", name, command::quoted(value));
  };
  add("name", launch.name);
  add("data-dir", launch.data_folder);
  add("listen-peer-urls", listen(launch.peer_port));
  add("listen-client-urls", listen(launch.client_port));
  add("initial-advertise-peer-urls", launch.peer_url);
  add("advertise-client-urls", launch.client_url);
  if (!launch.cluster.empty()) {
    std::string all;
    for (const ListedMember& member : launch.cluster) {
      for (const std::string& url : member.peer_urls) {
        // One that was just added has no name yet, and one that never started keeps its place by
        // its address.
        const std::string& name = url == launch.peer_url ? launch.name : member.name;
        all += fmt::format("{}{}={}", all.empty() ? "" : ",",
                           name.empty() ? fmt::format("{:x}", member.id) : name, url);
      }
    }
    add("initial-cluster", all);
    add("initial-cluster-token", launch.token);
    add("initial-cluster-state", launch.existing ? "existing" : "new");
  }
  if (tls) {
    for (const std::string_view kind : {"", "peer-"}) {
      add(fmt::format("{}cert-file", kind), launch.tls_folder + "/machine.pem");
      add(fmt::format("{}key-file", kind), launch.tls_folder + "/machine.key");
      add(fmt::format("{}trusted-ca-file", kind), launch.tls_folder + "/authority.pem");
      line += fmt::format(" --{}client-cert-auth", kind);
    }
    // machines may have more addresses than names
    line += older_than({3, 6}) ? " --experimental-peer-skip-client-san-verification"
                               : " --peer-skip-client-san-verification";
  }
  // An election within a second, and a store that stays small: it holds a few keys that change
  // often.
  line +=
      " --heartbeat-interval 100 --election-timeout 500 --pre-vote --snapshot-count 10000 --max-wals 2"
      " --auto-compaction-mode revision --auto-compaction-retention 1000 --logger zap --log-outputs stderr --log-level error";
  if (older_than({3, 8})) line += " --max-snapshots 2";
  return line;
}

void keep_member_line(std::vector<std::string>& lines, std::string_view line) {
  const bool starts_block = is_plain_text(line) && (lines.empty() || !is_plain_text(lines.back()));
  if (!starts_block && !matters(line) && !is_fatal_text_record(line)) return;
  if (lines.size() >= kLinesKept) lines.erase(lines.begin());
  lines.emplace_back(line);
}

MemberEnd judge_member_end(int code, const std::vector<std::string>& lines, bool worked) {
  if (code == 127 && lines.empty()) return {Cause::NoProgram, std::string(words(Cause::NoProgram))};
  for (const std::string& line : lines) {
    if (!matters(line)) continue;
    for (const auto& [symptom, cause] : kSymptoms) {
      if (line.find(symptom) == std::string::npos) continue;
      // What has just worked is not damaged: it ended for another reason, and shows at its next
      // start if it is.
      if (cause == Cause::Damaged && worked) break;
      return {cause, fmt::format("{}: {}", words(cause), reason_in(line))};
    }
  }
  // It says goodbye politely, and says why only at a level of its log that is full of other things.
  if (code == 0) return {Cause::Removed, std::string(words(Cause::Removed))};
  // What it wrote before a signal ended it is not the reason.
  const std::string_view reason =
      lines.empty() || code < 0 ? std::string_view() : reason_in(lines.back());
  return {Cause::Other,
          fmt::format("{}{}{}", words(Cause::Other), reason.empty() ? "" : ": ", reason)};
}

// A missing member costs the cluster its redundancy, so pauses stay short. On a full disk each
// start takes the remaining space from other programs for a moment.
Milliseconds restart_pause(Milliseconds previous, MemberEnd::Cause cause) {
  return cause == Cause::DiskFull
             ? std::clamp(previous * 2, Milliseconds{5000}, Milliseconds{30000})
             : std::clamp(previous * 2, Milliseconds{500}, Milliseconds{5000});
}

} // namespace weir::watchdog
