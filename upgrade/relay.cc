#include "upgrade/relay.h"

#include <bsd/unistd.h>
#include <malloc.h>
#include <poll.h>
#include <sys/socket.h>

#include <csignal>
#include <list>

#include "child/runtime/socket_end.h"
#include "common/base/random.h"
#include "upgrade/link/follower.h"

namespace weir::upgrade {
namespace {

constexpr std::size_t kHighMark = 256U << 10U;
constexpr Milliseconds kSweep{1000};

} // namespace

// One socket of a link. What it reads goes to the other.
class Relay::Side final : public StreamHandler {
public:
  Side(EventLoop& loop, Stream::Remains& remains, std::span<std::byte> scratch,
       std::function<void()> changed)
      : stream_(loop, std::move(remains.transport), *this), scratch_(scratch),
        changed_(std::move(changed)) {
    stream_.resend(std::exchange(remains.unsent, {}));
  }

  void join(Side& other, std::string_view unread) {
    other_ = &other;
    if (!unread.empty()) other.stream_.write(unread);
  }
  // Its peer takes nothing more, and the other side has been sent all that it had to say.
  bool is_finished() const {
    if (input_ == Input::Open || other_->stream_.pending() > 0) return false;
    pollfd hangup{stream_.fd(), 0, 0};
    const bool both_have_ended = other_->input_ != Input::Open && stream_.pending() == 0;
    return input_ == Input::Failed || both_have_ended || ::poll(&hangup, 1, 0) > 0;
  }
  void trim() { stream_.trim(); }
  // Unread input would reset the connection, and the peer might lose its last message.
  void close() {
    stream_.discard_input();
    stream_.close();
  }

private:
  void on_readable() override {
    const auto [outcome, count] = stream_.read(scratch_);
    if (outcome == Stream::Outcome::WouldBlock) return;
    if (outcome == Stream::Outcome::Data) {
      other_->stream_.write(scratch_.first(count));
      if (other_->stream_.pending() > kHighMark) stream_.pause_reading();
      return;
    }
    input_ = outcome == Stream::Outcome::Closed ? Input::Ended : Input::Failed;
    stream_.pause_reading();
    other_->stream_.shutdown_write();
    changed_();
  }
  void on_drained() override {
    other_->input_ == Input::Open ? other_->stream_.resume_reading() : changed_();
  }

  enum class Input : std::uint8_t { Open, Ended, Failed };

  Stream stream_;
  Side* other_ = nullptr;
  std::span<std::byte> scratch_;
  std::function<void()> changed_;
  Input input_ = Input::Open;
};

namespace {

void close_all_but(std::vector<int> kept) {
  std::ranges::sort(kept);
  unsigned first = STDERR_FILENO + 1;
  for (const int fd : kept) {
    const auto number = static_cast<unsigned>(fd);
    if (number > first) ::close_range(first, number - 1, 0);
    first = number + 1;
  }
  ::close_range(first, ~0U, 0);
}

} // namespace

class Relay::Loop final : private Follower::Process {
public:
  Loop(std::vector<Link> links, Channel parent)
      : follower_(loop_, parent.release().release(), *this) {
    for (Link& link : links) {
      Running& running = running_.emplace_back(link.is_replication);
      const auto changed = [this, which = std::prev(running_.end())] { check(which); };
      running.first.emplace(loop_, link.first, scratch_, changed);
      running.second.emplace(loop_, link.second, scratch_, changed);
      running.first->join(*running.second, link.first.unread);
      running.second->join(*running.first, link.second.unread);
    }
  }

  void run() {
    sweep();
    loop_.run();
  }

private:
  struct Running {
    bool is_replication = false;
    std::optional<Side> first{};
    std::optional<Side> second{};
  };
  using Which = std::list<Running>::iterator;

  void check(Which which) {
    if (which->first->is_finished() || which->second->is_finished()) end(which);
  }

  void end(Which which) {
    which->first->close();
    which->second->close();
    auto ended = std::make_unique<std::list<Running>>();
    ended->splice(ended->end(), running_, which);
    loop_.destroy_later(std::move(ended));
    if (running_.empty()) loop_.stop();
  }

  // A socket whose input has ended reports no event when its peer closes it altogether.
  void sweep() {
    sweep_.arm(kSweep);
    for (auto next = running_.begin(); next != running_.end();) {
      next->first->trim();
      next->second->trim();
      check(next++);
    }
    const auto count = static_cast<std::uint32_t>(running_.size());
    if (std::exchange(reported_, count) != count)
      follower_.parent().send(Word::Report, encoded(Report{.connections = count}));
  }

  void obey(Packet order) override {
    if (order.word != Word::EndStreams) return;
    for (auto next = running_.begin(); next != running_.end();) {
      if (const Which which = next++; which->is_replication) end(which);
    }
  }

  EventLoop loop_;
  Follower follower_;
  std::vector<std::byte> scratch_ = std::vector<std::byte>(64U << 10U);
  std::list<Running> running_;
  std::uint32_t reported_ = 0;
  Timer sweep_{loop_, [this] { sweep(); }};
};

UniqueFd Relay::add_encrypted(Stream::Remains connection) {
  std::array<int, 2> ends{};
  if (::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, ends.data()) != 0)
    return {};
  UniqueFd theirs(ends[0]);
  const child::RelayName name{since_, child::socket_end(connection.transport.fd(), ::getsockname)};
  sockaddr_un address{AF_UNIX, {}};
  const std::size_t size =
      name.text(secure_random_u64()).copy(address.sun_path, sizeof address.sun_path - 1);
  // Without its name the connection works too, but nothing shows that it is relayed.
  std::ignore = ::bind(theirs.get(), reinterpret_cast<const sockaddr*>(&address),
                       static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + size));
  links_.push_back({std::move(connection), {UniqueFd(ends[1]), {}, {}}});
  return theirs;
}

void Relay::add_stream(Stream::Remains client, Stream::Remains server) {
  links_.push_back({std::move(client), std::move(server), true});
}

int Relay::run(Channel parent) {
  setproctitle("-pgweir: relay");
  // Their handlers would use descriptors that are closed now. It ends with the parent.
  for (const int signal : {SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1}) std::signal(signal, SIG_IGN);
  std::vector<int> kept{parent.fd()};
  for (const Link& link : links_)
    kept.insert(kept.end(), {link.first.transport.fd(), link.second.transport.fd()});
  close_all_but(std::move(kept));
  Loop loop(std::move(links_), std::move(parent));
  ::malloc_trim(0);
  loop.run();
  return 0;
}

} // namespace weir::upgrade
