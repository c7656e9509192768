#include "upgrade/command.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>

#include <cstring>
#include <filesystem>
#include <fstream>
#include <set>

#include "common/auth/scram.h"
#include "common/base/journal.h"
#include "common/base/random.h"
#include "common/config/environment.h"
#include "upgrade/link/channel.h"

namespace weir::upgrade {
namespace {

constexpr std::string_view kPrefix = "pgweir-upgrade/";
// The check may take a minute, and the rest a few seconds.
constexpr Milliseconds kOutcomePatience{120'000};

// Containers can share the network, and so the abstract names, and have equal paths.
std::string hash_of(const std::string& place) {
  struct stat pids {};
  ::stat("/proc/self/ns/pid", &pids);
  std::uint64_t hash = 0;
  std::memcpy(&hash, auth::sha256(fmt::format("{} {}", pids.st_ino, place)).data(), sizeof hash);
  return fmt::format("{:016x}", hash);
}

// The path as it was given, and without symbolic links. Either may have changed since the start.
std::array<std::string, 2> keys_of(const config::Config& config) {
  if (config.file == config::kNoFile) {
    const std::string key = hash_of(std::to_string(config.port));
    return {key, key};
  }
  std::error_code ignored;
  return {hash_of(std::filesystem::path(config.file).lexically_normal()),
          hash_of(std::filesystem::weakly_canonical(config.file, ignored))};
}

// bind() or connect().
bool reach(decltype(::connect) call, int fd, const std::string& name) {
  sockaddr_un address{AF_UNIX, {}};
  const std::size_t size = 1 + name.copy(&address.sun_path[1], sizeof address.sun_path - 1);
  return call(fd, reinterpret_cast<const sockaddr*>(&address),
              static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + size)) == 0;
}

UniqueFd new_socket() {
  return UniqueFd(::socket(AF_UNIX, SOCK_SEQPACKET | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
}

std::set<std::string> sockets_of(const config::Config& config) {
  const auto keys = keys_of(config);
  std::set<std::string> names;
  std::ifstream sockets("/proc/net/unix");
  for (std::string line; std::getline(sockets, line);) {
    const std::size_t start = line.find(fmt::format(" @{}", kPrefix));
    const bool listens = start != line.npos && line.contains(" 00010000 "); // __SO_ACCEPTCON
    if (listens && (line.contains(keys[0]) || line.contains(keys[1])))
      names.insert(line.substr(start + 2));
  }
  return names;
}

// Any user can create such a socket, so its text must not control the terminal.
std::string printable(std::string text) {
  std::ranges::replace_if(
      text, [](unsigned char c) { return c < ' ' && c != '\n'; }, '?');
  return text;
}

Result<std::string> ask(const std::string& name) {
  const auto failure = [](std::string text) {
    return fail(make_error(sqlstate::kConnectionFailure, std::move(text)));
  };
  const UniqueFd program(::open("/proc/self/exe", O_RDONLY | O_CLOEXEC));
  Channel instance(new_socket());
  if (!program.valid() || !reach(::connect, instance.fd(), name))
    return failure(fmt::format("could not reach the running pgweir: {}", std::strerror(errno)));
  instance.send(Word::Request, {}, std::array{program.get()}); // a refusal may be there already
  const std::optional<Packet> reply = instance.receive(kOutcomePatience);
  if (!reply)
    return failure(instance.ended() ? "the running pgweir has ended during the upgrade; see its log"
                                    : "the running pgweir does not answer; see its log");
  if (reply->word != Word::Done) return failure(printable(reply->bytes));
  return printable(reply->bytes);
}

} // namespace

Result<UniqueFd> listen_for_command(const config::Config& config) {
  constexpr int kBacklog = 16;
  const auto [given, resolved] = keys_of(config);
  // The random part keeps other users from taking the name first.
  const std::string name =
      fmt::format("{}{}/{}/{:x}", kPrefix, given, resolved, secure_random_u64());
  UniqueFd fd = new_socket();
  if (reach(::bind, fd.get(), name) && ::listen(fd.get(), kBacklog) == 0) return fd;
  return fail(make_error(sqlstate::kConnectionFailure, std::strerror(errno)));
}

int run_command(const config::Config& config) {
  const auto print_error = [](std::string_view text) {
    log::write_stderr(log::Level::Error, fmt::format("pgweir: {}", text));
  };
  const std::set<std::string> names = sockets_of(config);
  if (names.empty()) {
    print_error(config.use_watchdog && config.wd_role == "witness"
                    ? "a witness has no clients, so restart it instead"
                    : "no pgweir that can be upgraded is running with this configuration; if "
                      "release 1.0.0 or an earlier one is running, restart it");
    return kNoInstance;
  }
  int status = 0;
  for (const std::string& name : names) {
    const Result<std::string> outcome = ask(name);
    outcome ? fmt::print("{}\n", *outcome) : print_error(outcome.error().message);
    if (!outcome) status = 1;
  }
  return status;
}

} // namespace weir::upgrade
