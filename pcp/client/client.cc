#include "pcp/client/client.h"

#include <fmt/format.h>
#include <netdb.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <utility>

#include "common/base/address.h"
#include "common/base/sqlstate.h"
#include "pcp/messages/credentials.h"

namespace weir::pcp {
namespace {

constexpr std::array<const char*, 3> kSocketDirectories = {"/tmp", "/var/run/postgresql",
                                                           "/var/run/pgweir"};

std::unexpected<Error> broken(std::string message) {
  return fail(make_error(sqlstate::kConnectionFailure, std::move(message)));
}

std::string socket_path(std::string_view directory, int port) {
  return fmt::format("{}/.s.PGSQL.{}", directory, port);
}

} // namespace

Status Client::connect(const std::string& host, int port) {
  if (host.starts_with('/')) return connect_unix(socket_path(host, port));
  if (!host.empty()) return connect_tcp(host, port);
  for (const char* directory : kSocketDirectories) {
    const std::string path = socket_path(directory, port);
    if (::access(path.c_str(), F_OK) == 0) return connect_unix(path);
  }
  return connect_unix(socket_path(kSocketDirectories[0], port));
}

Status Client::connect_unix(const std::string& path) {
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  if (path.size() >= sizeof address.sun_path)
    return broken(fmt::format("the name of socket \"{}\" is too long", path));
  std::memcpy(address.sun_path, path.c_str(), path.size() + 1);
  fd_ = UniqueFd(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0));
  if (fd_.valid() &&
      ::connect(fd_.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0)
    return {};
  return broken(fmt::format("connection to socket \"{}\" failed with error \"{}\"", path,
                            std::strerror(errno)));
}

Status Client::connect_tcp(const std::string& host, int port) {
  const auto [found, result] = find_addresses(host.c_str(), port);
  if (result != 0)
    return broken(
        fmt::format("could not retrieve address of host \"{}\": {}", host, gai_strerror(result)));
  int error = 0;
  for (const addrinfo* each = found.get(); each != nullptr; each = each->ai_next) {
    fd_ = UniqueFd(::socket(each->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0));
    if (fd_.valid() && ::connect(fd_.get(), each->ai_addr, each->ai_addrlen) == 0) return {};
    error = errno;
  }
  return broken(fmt::format("connection to host \"{}\" failed with error \"{}\"", host,
                            std::strerror(error)));
}

Status Client::login(const std::string& user, std::string_view password) {
  WEIR_TRY(send({.command = Command::AskSalt}));
  const auto salt = receive();
  if (!salt) return fail(salt.error());
  const auto hash = password_hash(password);
  const auto digest = hash ? login_digest(*hash, user, as_text(salt->body)) : std::nullopt;
  if (!digest)
    return broken("PCP authentication requires MD5, which OpenSSL does not allow on this machine");
  WEIR_TRY(send({.command = Command::Login, .first = user, .second = *digest}));
  WEIR_TRY(receive());
  return {};
}

Result<Reply> Client::ask(const Request& request) {
  WEIR_TRY(send(request));
  Reply reply;
  while (true) {
    const auto packet = receive();
    if (!packet) return fail(packet.error());
    const std::vector<std::string_view> texts = texts_of(packet->body);
    if (texts.empty()) return broken("the server sent an empty reply");
    if (texts[0] == "ArraySize") continue; // of the rows that follow
    std::vector<std::string> rest(texts.begin() + 1, texts.end());
    if (texts[0] == "CommandComplete") {
      reply.last = std::move(rest);
      return reply;
    }
    reply.rows.push_back(std::move(rest));
  }
}

void Client::leave() {
  [[maybe_unused]] const Status sent = send({.command = Command::Disconnect});
  fd_.reset();
}

Status Client::send(const Request& request) {
  const std::string out = request_packet(request);
  if (debug_) std::fprintf(stderr, "DEBUG: send: tos=\"%c\", len=%zu\n", out[0], out.size() - 1);
  for (std::size_t done = 0; done < out.size();) {
    const ssize_t sent = ::send(fd_.get(), out.data() + done, out.size() - done, MSG_NOSIGNAL);
    if (sent < 0 && errno == EINTR) continue;
    if (sent < 0)
      return broken(fmt::format("could not send to the server: {}", std::strerror(errno)));
    done += static_cast<std::size_t>(sent);
  }
  return {};
}

Result<Packet> Client::receive() {
  while (true) {
    buffer_.erase(0, std::exchange(used_, 0));
    const NextPacket next = next_packet(as_bytes(buffer_), kLongestAnswer);
    if (next.kind == NextPacket::Kind::Violation)
      return broken(fmt::format(
          "the server sent a packet with an invalid length ({}); check that this is the PCP port",
          next.length));
    if (next.kind == NextPacket::Kind::Whole) {
      if (debug_)
        std::fprintf(stderr, "DEBUG: recv: tos=\"%c\", len=%zu\n", next.packet.letter,
                     next.size - 1);
      used_ = next.size;
      if (next.packet.letter == 'E') return fail(parse_error(next.packet.body));
      if (next.packet.letter != 'N') return next.packet;
      const Error notice = parse_error(next.packet.body);
      std::fprintf(stderr, "%s:  %s\n", std::string(severity_text(notice.severity)).c_str(),
                   notice.message.c_str());
      continue;
    }
    std::array<char, 16384> bytes;
    const ssize_t got = ::recv(fd_.get(), bytes.data(), bytes.size(), 0);
    if (got < 0 && errno == EINTR) continue;
    if (got == 0) return broken("the server closed the connection");
    if (got < 0)
      return broken(fmt::format("could not read from the server: {}", std::strerror(errno)));
    buffer_.append(bytes.data(), static_cast<std::size_t>(got));
  }
}

} // namespace weir::pcp
