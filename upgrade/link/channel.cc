#include "upgrade/link/channel.h"

#include <fmt/format.h>
#include <poll.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <memory>
#include <thread>

#include "common/base/check.h"

namespace weir::upgrade {
namespace {

constexpr std::size_t kChunk = 32U << 10U;
constexpr std::size_t kMaxPacket = 1U << 30U;

struct Rights {
  alignas(cmsghdr) std::array<char, CMSG_SPACE(Channel::kMaxFds * sizeof(int))> room{};
};

bool await(int fd, short events, Monotonic deadline) {
  const auto left = std::chrono::ceil<Milliseconds>(deadline - monotonic_now());
  if (left.count() <= 0) return false;
  pollfd wanted{fd, events, 0};
  ::poll(&wanted, 1, static_cast<int>(left.count()));
  return true;
}

bool send_datagram(int socket, Word word, std::string_view bytes, std::span<const int> fds,
                   Monotonic deadline) {
  std::string datagram = static_cast<char>(word) + std::string(bytes);
  iovec part{datagram.data(), datagram.size()};
  Rights rights;
  msghdr message{};
  message.msg_iov = &part;
  message.msg_iovlen = 1;
  if (!fds.empty()) {
    message.msg_control = rights.room.data();
    message.msg_controllen = CMSG_SPACE(fds.size_bytes());
    cmsghdr* header = CMSG_FIRSTHDR(&message);
    header->cmsg_level = SOL_SOCKET;
    header->cmsg_type = SCM_RIGHTS;
    header->cmsg_len = CMSG_LEN(fds.size_bytes());
    std::memcpy(CMSG_DATA(header), fds.data(), fds.size_bytes());
  }
  while (::sendmsg(socket, &message, MSG_NOSIGNAL | MSG_DONTWAIT) < 0) {
    // The descriptors that a user has in transit count against RLIMIT_NOFILE.
    const bool has_too_many = errno == ETOOMANYREFS;
    if ((errno != EAGAIN && !has_too_many) || !await(socket, POLLOUT, deadline)) return false;
    if (has_too_many) std::this_thread::sleep_for(Milliseconds(1));
  }
  return true;
}

std::vector<UniqueFd> descriptors_of(msghdr& message) {
  const cmsghdr* header = CMSG_FIRSTHDR(&message);
  if (header == nullptr || header->cmsg_type != SCM_RIGHTS) return {};
  std::vector<int> numbers((header->cmsg_len - CMSG_LEN(0)) / sizeof(int));
  std::memcpy(numbers.data(), CMSG_DATA(header), numbers.size() * sizeof(int));
  return {numbers.begin(), numbers.end()};
}

} // namespace

Result<std::pair<Channel, Channel>> Channel::pair() {
  std::array<int, 2> ends{};
  if (::socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends.data()) != 0)
    return fail(make_error(sqlstate::kInternalError,
                           fmt::format("could not create a socket: {}", std::strerror(errno))));
  return std::pair(Channel(UniqueFd(ends[0])), Channel(UniqueFd(ends[1])));
}

bool Channel::send(Word word, std::string_view bytes, std::span<const int> fds,
                   Milliseconds patience) const {
  WEIR_CHECK(fds.size() <= kMaxFds);
  for (; bytes.size() > kChunk; bytes.remove_prefix(kChunk)) {
    if (!send_datagram(fd(), Word::More, bytes.substr(0, kChunk), {}, monotonic_now() + patience))
      return false;
  }
  return send_datagram(fd(), word, bytes, fds, monotonic_now() + patience);
}

std::optional<Packet> Channel::receive(Milliseconds patience) {
  const Monotonic deadline = monotonic_now() + patience;
  const auto room = std::make_unique_for_overwrite<std::array<char, 1 + kChunk>>();
  while (!ended()) {
    iovec part{room->data(), room->size()};
    Rights rights;
    msghdr message{};
    message.msg_iov = &part;
    message.msg_iovlen = 1;
    message.msg_control = rights.room.data();
    message.msg_controllen = rights.room.size();
    const ssize_t count = ::recvmsg(fd(), &message, MSG_DONTWAIT | MSG_CMSG_CLOEXEC);
    // A peer that closes with unread input causes one reset, before its last packets are read.
    if (count < 0 && errno == ECONNRESET) continue;
    if (count < 0 && errno == EAGAIN) {
      if (await(fd(), POLLIN, deadline)) continue;
      break;
    }
    ended_ = count <= 0 || partial_.size() > kMaxPacket;
    std::vector<UniqueFd> fds = count > 0 ? descriptors_of(message) : std::vector<UniqueFd>();
    if (ended_) break;
    partial_.append(room->data() + 1, static_cast<std::size_t>(count) - 1);
    if (const auto word = static_cast<Word>(room->front()); word != Word::More)
      return Packet{word, std::exchange(partial_, {}), std::move(fds)};
  }
  return std::nullopt;
}

} // namespace weir::upgrade
