#include "parent/listen_sockets.h"

#include <fmt/format.h>
#include <grp.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "common/base/address.h"
#include "common/base/io/stream.h"
#include "common/base/log.h"
#include "common/base/sqlstate.h"
#include "common/process/socket_options.h"

namespace weir::parent {
namespace {

constexpr int kPcpBacklog = 128;

std::unexpected<Error> cannot(const std::string& where, std::string_view why) {
  return fail(
      make_fatal(sqlstate::kConnectionFailure, fmt::format("cannot listen on {}: {}", where, why)));
}

// The address may come to this machine later. A pgbouncer.ini cannot say which one is virtual.
bool may_be_absent(const std::string& host, const addrinfo& address, const config::Config& config) {
  if (config.dialect == config::Dialect::PgBouncer && config.listen_addresses.size() > 1 &&
      is_ip_literal(host) && host != "::1")
    return true;
  const FoundAddresses vip = find_addresses(config.delegate_ip.c_str(), 0, AI_NUMERICHOST);
  return vip.error == 0 &&
         numeric_addresses(vip.first.get()).front() == numeric_addresses(&address).front();
}

bool bind_to(int fd, const std::string& host, const addrinfo& address,
             const config::Config& config) {
  if (::bind(fd, address.ai_addr, address.ai_addrlen) == 0) return true;
  const int cause = errno;
  if (cause != EADDRNOTAVAIL || !may_be_absent(host, address, config)) {
    errno = cause;
    return false;
  }
  if (config.delegate_ip.empty())
    log::warning("{} is not an address of this machine; pgweir serves on it once it is", host);
  const int on = 1;
  setsockopt(fd, IPPROTO_IP, IP_FREEBIND, &on, sizeof on); // also for IPv6
  return ::bind(fd, address.ai_addr, address.ai_addrlen) == 0;
}

// Somebody answers on the socket file.
bool answers(const sockaddr_un& address) {
  UniqueFd fd(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0));
  return fd.valid() &&
         ::connect(fd.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0;
}

} // namespace

void ListenSockets::inherit(std::vector<process::ListenSocket> sockets) {
  sockets_ = std::move(sockets);
  inherited_ = !sockets_.empty();
}

upgrade::Listeners ListenSockets::saved() const {
  upgrade::Listeners saved{{}, inherited_, {files_.begin(), files_.end()}, spares_};
  for (const process::ListenSocket& socket : sockets_)
    saved.sockets.emplace_back(socket.fd.get(), socket.is_unix);
  return saved;
}

void ListenSockets::restore(const upgrade::Listeners& saved) {
  for (const auto& [fd, is_unix] : saved.sockets) sockets_.push_back({UniqueFd(fd), is_unix});
  inherited_ = saved.are_from_systemd;
  files_.assign(saved.files.begin(), saved.files.end());
  spares_ = saved.spare_links;
}

Status ListenSockets::open(const config::Config& config) {
  if (inherited_) {
    apply_tcp_parameters(config);
    return {};
  }
  WEIR_TRY(open_port(config, config.port));
  return config.standby_port != 0 ? open_port(config, config.standby_port) : Status();
}

Status ListenSockets::open_port(const config::Config& config, std::int64_t port) {
  const std::size_t earlier = sockets_.size();
  const int backlog = static_cast<int>(
      config.listen_backlog > 0
          ? config.listen_backlog
          : std::clamp<std::int64_t>(config.listen_backlog_multiplier * config.num_init_children,
                                     128, 10000));
  Status last;
  for (const std::string& host : config.listen_addresses) {
    last = open_tcp(host, static_cast<int>(port), backlog, config, config.so_reuseport);
    // PgBouncer starts if any address works, and files list addresses that come and go.
    if (config.dialect != config::Dialect::PgBouncer) WEIR_TRY(last);
    if (!last && config.listen_addresses.size() > 1) log::warning("{}", last.error().message);
  }
  if (sockets_.size() == earlier) WEIR_TRY(last);
  apply_tcp_parameters(config);
  for (const std::string& directory : config.unix_socket_directories)
    WEIR_TRY(open_unix(directory, port, config, backlog));
  return {};
}

Status ListenSockets::open_pcp(const config::Config& config) {
  for (const std::string& host : config.pcp_listen_addresses)
    WEIR_TRY(open_tcp(host, static_cast<int>(config.pcp_port), kPcpBacklog, config));
  for (const std::string& directory : config.pcp_socket_dir)
    WEIR_TRY(open_unix(directory, config.pcp_port, config, kPcpBacklog));
  return {};
}

Status ListenSockets::open_http(const config::Config& config) {
  if (config.http_port == 0) return {};
  Status outcome;
  for (const std::string& host : config.http_listen_addresses) {
    const Status opened = open_tcp(host, static_cast<int>(config.http_port), kPcpBacklog, config);
    if (outcome) outcome = opened;
  }
  return outcome;
}

Status ListenSockets::open_tcp(const std::string& host, int port, int backlog,
                               const config::Config& config, bool shares_port) {
  const std::string where = fmt::format("{} port {}", host, port);
  const auto [found, result] =
      find_addresses(host == "*" ? nullptr : host.c_str(), port, AI_PASSIVE);
  if (result != 0) return cannot(where, gai_strerror(result));
  int made = 0;
  int last_error = 0;
  for (const addrinfo* address = found.get(); address != nullptr; address = address->ai_next) {
    UniqueFd fd(::socket(address->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
    if (!fd.valid()) { // a machine without IPv6
      last_error = errno;
      continue;
    }
    const int on = 1;
    set_tcp_options(fd.get()); // accepted sockets inherit them
    setsockopt(fd.get(), SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    if (shares_port) setsockopt(fd.get(), SOL_SOCKET, SO_REUSEPORT, &on, sizeof on);
    if (address->ai_family == AF_INET6)
      setsockopt(fd.get(), IPPROTO_IPV6, IPV6_V6ONLY, &on, sizeof on);
    if (!bind_to(fd.get(), host, *address, config) || ::listen(fd.get(), backlog) != 0) {
      last_error = errno;
      if (last_error == EADDRNOTAVAIL && address->ai_family == AF_INET6) continue;
      return cannot(where, std::strerror(last_error));
    }
    sockets_.push_back({std::move(fd), false});
    ++made;
  }
  return made > 0 ? Status() : Status(cannot(where, std::strerror(last_error)));
}

Status ListenSockets::open_unix(const std::string& directory, std::int64_t port,
                                const config::Config& config, int backlog) {
  const std::string path = fmt::format("{}/.s.PGSQL.{}", directory, port);
  sockaddr_un address{};
  const socklen_t size = process::unix_address(directory, port, address);
  if (size == 0) return cannot(path, "the socket path is too long");
  const bool abstract = directory.starts_with('@');
  struct stat status {};
  if (!abstract && ::lstat(path.c_str(), &status) == 0) {
    if (!S_ISSOCK(status.st_mode)) return cannot(path, "the file exists and is not a socket");
    if (answers(address)) return cannot(path, "another server is listening on that socket");
    ::unlink(path.c_str()); // left behind by a process that was killed
  }
  UniqueFd fd(::socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  if (!fd.valid() || ::bind(fd.get(), reinterpret_cast<sockaddr*>(&address), size) != 0)
    return cannot(path, std::strerror(errno));
  if (!abstract && ::lstat(path.c_str(), &status) == 0) files_.emplace_back(path, status.st_ino);
  if (!abstract && !config.unix_socket_group.empty()) {
    const group* entry = getgrnam(config.unix_socket_group.c_str());
    if (entry == nullptr)
      return cannot(path, fmt::format("group \"{}\" (unix_socket_group) does not exist",
                                      config.unix_socket_group));
    if (::chown(path.c_str(), static_cast<uid_t>(-1), entry->gr_gid) != 0)
      return cannot(path, std::strerror(errno));
  }
  if (!abstract && ::chmod(path.c_str(), static_cast<mode_t>(config.unix_socket_permissions)) != 0)
    return cannot(path, std::strerror(errno));
  if (::listen(fd.get(), backlog) != 0) return cannot(path, std::strerror(errno));
  sockets_.push_back({std::move(fd), true});
  return {};
}

void ListenSockets::protect_files() {
  for (const auto& [file, inode] : files_) {
    const std::string spare = fmt::format("{}.{}", file, ::getpid());
    if (::link(file.c_str(), spare.c_str()) == 0) spares_.emplace_back(spare, file);
  }
}

void ListenSockets::restore_files() const {
  for (const auto& [spare, file] : spares_) {
    if (::link(spare.c_str(), file.c_str()) == 0)
      log::info("restored the socket file {}, which another process had removed", file);
  }
}

void ListenSockets::unlink_files() {
  for (const auto& [spare, file] : std::exchange(spares_, {})) ::unlink(spare.c_str());
  for (const auto& [file, inode] : files_) {
    struct stat status {};
    // After -R the name belongs to the successor.
    if (::lstat(file.c_str(), &status) == 0 && status.st_ino == inode) ::unlink(file.c_str());
  }
  files_.clear();
}

void ListenSockets::close_tcp() {
  for (process::ListenSocket& socket : sockets_) {
    if (!socket.is_unix) socket.fd.reset();
  }
}

void ListenSockets::apply_tcp_parameters(const config::Config& config) {
  for (const process::ListenSocket& socket : sockets_) {
    if (socket.is_unix || !socket.fd.valid()) continue;
    const int defer = config.tcp_defer_accept ? 1 : 0;
    set_tcp_options(socket.fd.get());
    process::apply_tcp_parameters(socket.fd.get(), config);
    setsockopt(socket.fd.get(), IPPROTO_TCP, TCP_DEFER_ACCEPT, &defer, sizeof defer);
  }
}

} // namespace weir::parent
