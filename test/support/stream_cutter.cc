#include "test/support/stream_cutter.h"

#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include <algorithm>
#include <atomic>
#include <random>
#include <stdexcept>
#include <vector>

namespace weir::test {
namespace {

using std::chrono::microseconds;

UniqueFd tcp_socket(int port, int (*bind_or_connect)(int, const sockaddr*, socklen_t)) {
  UniqueFd fd(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
  const int on = 1;
  ::setsockopt(fd.get(), SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
  // An accepted socket inherits both. A small buffer lets a stall reach the sender.
  ::setsockopt(fd.get(), IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  const int buffer = 128 << 10;
  ::setsockopt(fd.get(), SOL_SOCKET, SO_RCVBUF, &buffer, sizeof buffer);
  const sockaddr_in address{
      AF_INET, htons(static_cast<std::uint16_t>(port)), {htonl(INADDR_LOOPBACK)}, {}};
  if (bind_or_connect(fd.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0)
    fd.reset();
  return fd;
}

// Faults gather at the first header and around the last message, so most cuts are near an end.
std::vector<std::size_t> choose_cuts(std::size_t size, std::mt19937_64& random) {
  std::vector<std::size_t> cuts{size};
  for (auto count = random() % 2 == 0 ? 0 : 1 + random() % 3; count > 0; --count) {
    const std::size_t near = random() % std::min<std::size_t>(size, 32);
    const std::size_t choices[] = {near, size - near, random() % size};
    cuts.push_back(choices[random() % 3]);
  }
  std::ranges::sort(cuts);
  return cuts;
}

bool send_all(int fd, const char* bytes, std::size_t size) {
  for (std::size_t sent = 0; sent < size;) {
    const ssize_t count = ::send(fd, bytes + sent, size - sent, MSG_NOSIGNAL);
    if (count <= 0) return false;
    sent += static_cast<std::size_t>(count);
  }
  return true;
}

// Copies one direction until it ends.
void cut_stream(int from, int to, std::uint64_t seed) {
  constexpr microseconds kBetweenPieces{100};
  constexpr microseconds kJoin{300};
  constexpr microseconds kStall{5000};
  constexpr std::size_t kBufferSize = 256 << 10;
  std::mt19937_64 random(seed);
  const auto buffer = std::make_unique_for_overwrite<char[]>(kBufferSize);
  while (::recv(from, buffer.get(), 1, MSG_PEEK) > 0) {
    if (const auto draw = random() % 100; draw < 20)
      std::this_thread::sleep_for(draw == 0 ? kStall : kJoin);
    const ssize_t size = ::recv(from, buffer.get(), kBufferSize, 0);
    if (size <= 0) break;
    std::size_t sent = 0;
    for (const std::size_t cut : choose_cuts(static_cast<std::size_t>(size), random)) {
      if (sent > 0) std::this_thread::sleep_for(kBetweenPieces);
      if (!send_all(to, buffer.get() + sent, cut - sent)) ::shutdown(from, SHUT_RDWR);
      sent = cut;
    }
  }
  ::shutdown(to, SHUT_WR);
}

} // namespace

// One relayed connection.
class StreamCutter::Link {
public:
  Link(UniqueFd client, UniqueFd server, std::uint64_t seed)
      : client_(std::move(client)), server_(std::move(server)),
        up_([this, seed] { copy(client_, server_, seed); }),
        down_([this, seed] { copy(server_, client_, ~seed); }) {}
  ~Link() {
    ::shutdown(client_.get(), SHUT_RDWR);
    ::shutdown(server_.get(), SHUT_RDWR);
    up_.join();
    down_.join();
  }
  Link(const Link&) = delete;
  Link& operator=(const Link&) = delete;

  bool has_ended() const { return open_directions_ == 0; }

private:
  void copy(const UniqueFd& from, const UniqueFd& to, std::uint64_t seed) {
    cut_stream(from.get(), to.get(), seed);
    --open_directions_;
  }

  UniqueFd client_;
  UniqueFd server_;
  std::atomic<int> open_directions_ = 2;
  std::thread up_;
  std::thread down_;
};

StreamCutter::StreamCutter(int target_port, std::uint64_t seed)
    : listener_(tcp_socket(port_, ::bind)) {
  if (!listener_.valid() || ::listen(listener_.get(), SOMAXCONN) != 0)
    throw std::runtime_error("the stream cutter cannot listen");
  acceptor_ = std::thread([=, this] { accept_all(target_port, seed); });
}

StreamCutter::~StreamCutter() {
  ::shutdown(listener_.get(), SHUT_RDWR);
  acceptor_.join();
}

void StreamCutter::accept_all(int target_port, std::uint64_t seed) {
  std::mt19937_64 seeds(seed);
  std::list<Link> links;
  while (true) {
    UniqueFd client(::accept4(listener_.get(), nullptr, nullptr, SOCK_CLOEXEC));
    if (!client.valid()) return;
    links.remove_if([](const Link& link) { return link.has_ended(); });
    if (UniqueFd server = tcp_socket(target_port, ::connect); server.valid())
      links.emplace_back(std::move(client), std::move(server), seeds());
  }
}

CutPgweir::CutPgweir(const Cluster& cluster, Settings settings, std::uint64_t seed) {
  for (int node = 0; node < kNodes; ++node) {
    nodes_.emplace_back(cluster.port(node), ++seed);
    settings.emplace("backend_port" + std::to_string(node), std::to_string(nodes_.back().port()));
  }
  pgweir_ = std::make_unique<Pgweir>(cluster, settings);
  front_ = std::make_unique<StreamCutter>(pgweir_->port(), ++seed);
}

std::string CutPgweir::conninfo(const std::string& user, const std::string& database) const {
  return pgweir_->conninfo(user, database) + " port=" + std::to_string(port());
}

} // namespace weir::test
