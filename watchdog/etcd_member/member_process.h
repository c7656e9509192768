// The command line of an etcd member, and what its end means. Pure.
#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/clock.h"
#include "common/etcd/etcd_answers.h"
#include "watchdog/etcd_names.h"

namespace weir::watchdog {

struct MemberLaunch {
  std::string program = "etcd";
  std::string name;
  std::string data_folder;
  std::string tls_folder;     // empty: plain text
  std::string listen_address; // numeric
  std::string peer_url;       // under which others reach it
  std::string client_url;
  int peer_port = 0;
  int client_port = 0;
  // Only for a member without data.
  std::vector<ListedMember> cluster{};
  std::string token{};
  bool existing = false; // it was added to a cluster that works
};

struct EtcdVersion {
  int major = 0;
  int minor = 0;
  auto operator<=>(const EtcdVersion&) const = default;
};

// The shell line that makes `program` print its version.
std::string version_command(const std::string& program);
// Returns the version in the output of that command, or nothing if there is none.
std::optional<EtcdVersion> parse_etcd_version(std::string_view output);
// The shell line that runs the member. An unknown version gets the flags of the newest one.
std::string member_command(const MemberLaunch& launch, std::optional<EtcdVersion> version);

struct MemberEnd {
  enum class Cause : std::uint8_t {
    Other, // try again
    NoProgram,
    DiskFull,
    AddressTaken,
    Denied,  // files or ports that this user may not have
    Removed, // from the cluster's list, by others
    Damaged, // its data
  };
  Cause cause = Cause::Other;
  std::string text; // one sentence for the log
};
// Appends a line of etcd's output to `lines` if it can explain an exit: an error in its log, or the
// first line of a block of plain text such as a usage message or a stack trace. Keeps the last 40.
void keep_member_line(std::vector<std::string>& lines, std::string_view line);
// LINES are those that were kept. WORKED: it has been of use since it was started.
MemberEnd judge_member_end(int code, const std::vector<std::string>& lines, bool worked);

// The pause before the next start. `previous` is the last pause, or 0 if the member has worked
// since.
Milliseconds restart_pause(Milliseconds previous, MemberEnd::Cause cause);

} // namespace weir::watchdog
