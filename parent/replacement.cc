#include "parent/replacement.h"

#include <fmt/format.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <charconv>
#include <csignal>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <set>
#include <sstream>
#include <thread>

#include "common/command/command.h"
#include "common/pgclient/libpq.h"
#include "common/process/socket_options.h"
#include "parent/listen_sockets.h"
#include "parent/pid_file.h"
#include "parent/start_failure.h"

namespace weir::parent {
namespace {

// The process that listens in `directory`, if it belongs to this user. Otherwise 0.
pid_t listening_process(const std::string& directory, std::int64_t port) {
  sockaddr_un address{};
  const socklen_t size = process::unix_address(directory, port, address);
  const UniqueFd fd(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0));
  ucred peer{};
  socklen_t peer_size = sizeof peer;
  const bool found = ::connect(fd.get(), reinterpret_cast<sockaddr*>(&address), size) == 0 &&
                     ::getsockopt(fd.get(), SOL_SOCKET, SO_PEERCRED, &peer, &peer_size) == 0;
  return found && peer.uid == ::geteuid() && is_pooler(peer.pid) ? peer.pid : 0;
}

// A process of the same operating system user may log in as "pgbouncer" without a password.
std::string version_of_console(const std::string& directory, std::int64_t port) {
  const BlockingConnection console("user=pgbouncer dbname=pgbouncer",
                                   {{"host", directory}, {"port", std::to_string(port)}});
  const char* version = PQparameterStatus(console.get(), "server_version");
  // The console of a pgweir with another kind of file reports pgweir's own version.
  return version != nullptr && std::string_view(version).ends_with("/bouncer") ? version : "";
}

// The link in /proc leads to the running program even if its file has been replaced.
std::string version_of_program(pid_t pid) {
  command::Order order;
  order.line = fmt::format("exec /proc/{}/exe -V", pid);
  order.purpose = command::Purpose::Answer;
  order.limit = std::chrono::seconds(5);
  const std::string output = command::run_and_wait(std::move(order)).output;
  constexpr std::string_view kLabel = "PgBouncer ";
  return output.starts_with(kLabel) ? output.substr(kLabel.size()) : "";
}

bool listens_on_port(pid_t pid, std::int64_t port) {
  std::set<std::string> sockets;
  std::error_code error;
  for (const auto& fd : std::filesystem::directory_iterator(fmt::format("/proc/{}/fd", pid), error))
    sockets.insert(std::filesystem::read_symlink(fd.path(), error));
  for (const char* table : {"/proc/net/tcp", "/proc/net/tcp6"}) {
    std::ifstream lines(table);
    for (std::string line; std::getline(lines, line);) {
      std::istringstream words(line);
      std::array<std::string, 10> column;
      for (std::string& word : column) words >> word;
      const bool listens = column[1].ends_with(fmt::format(":{:04X}", port)) && column[3] == "0A";
      if (listens && sockets.contains(fmt::format("socket:[{}]", column[9]))) return true;
    }
  }
  return false;
}

// Opens the sockets and closes them again. Port 0 stands in for one that the old instance has.
Status try_sockets(config::Config config, bool old_has_port) {
  if (old_has_port) config.port = config.standby_port = 0;
  ListenSockets sockets;
  Status opened = sockets.open(config);
  sockets.unlink_files();
  return opened;
}

void await_port(config::Config config) {
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(5);
  config.unix_socket_directories.clear();
  config.dialect = config::Dialect::Native; // every address must be free
  for (const std::string& host : std::exchange(config.listen_addresses, {})) {
    config.listen_addresses = {host};
    if (!try_sockets(config, true)) continue; // this machine does not have the address
    while (!try_sockets(config, false)) {
      if (std::chrono::steady_clock::now() > deadline) return; // the start reports the address
      std::this_thread::sleep_for(std::chrono::milliseconds(1));
    }
  }
}

} // namespace

bool waits_for_clients(std::string_view version) {
  const char* const end = version.data() + version.size();
  std::pair<int, int> number;
  const char* const dot = std::from_chars(version.data(), end, number.first).ptr;
  if (dot != end && *dot == '.') std::from_chars(dot + 1, end, number.second);
  return number >= std::pair(1, 23);
}

Result<pid_t> find_replaceable(const config::Config& config) {
  pid_t old = running_pid(config.resolve_path(config.pid_file_name), false);
  std::string console; // the directory of its socket
  for (const std::string& directory : config.unix_socket_directories) {
    const pid_t listener = listening_process(directory, config.port);
    if (old == 0) old = listener;
    if (listener != 0 && listener == old) console = directory;
  }
  if (old == 0) return 0;
  if (config.http_port != 0 || !config.pcp_listen_addresses.empty() ||
      !config.pcp_socket_dir.empty() || config.use_watchdog)
    return cannot_start("-R does not work with http_port, PCP or use_watchdog");

  std::string version = console.empty() ? "" : version_of_console(console, config.port);
  if (version.empty()) version = version_of_program(old);
  version = version.substr(0, version.find_first_not_of("0123456789."));
  if (!waits_for_clients(version)) {
    return cannot_start(
        fmt::format("-R cannot replace process {}: {}, and PgBouncer before 1.23 disconnects all "
                    "clients when it is replaced",
                    old, version.empty() ? "its version is unknown" : "it is PgBouncer " + version),
        "It keeps running. Stop it with SIGINT, which lets open transactions finish, and then start pgweir.");
  }
  WEIR_TRY(try_sockets(config, !console.empty() || listens_on_port(old, config.port)));
  return old;
}

Status replace_instance(pid_t old, const config::Config& config) {
  if (::kill(old, SIGTERM) != 0 && errno != ESRCH)
    return cannot_start(fmt::format("cannot signal process {}: {}", old, std::strerror(errno)));
  ::unlink(config.resolve_path(config.pid_file_name).c_str());
  for (const std::string& directory : config.unix_socket_directories)
    ::unlink(fmt::format("{}/.s.PGSQL.{}", directory, config.port).c_str());
  await_port(config);
  return {};
}

} // namespace weir::parent
