#include "upgrade/session_transfer.h"

#include <sys/resource.h>

#include <map>
#include <ranges>

#include "child/backend/detached_cancels.h"
#include "child/runtime/socket_end.h"

namespace weir::upgrade {
namespace {

using child::ClientSession;
using Place = child::SharedListener::Place;

// One more session adds at most its socket, a connection to each node, and a listener.
constexpr std::size_t kFdsOfBatch = 64;
static_assert(kFdsOfBatch + shmem::kMaxNodes + 2 <= Channel::kMaxFds);
constexpr Milliseconds kSendPatience{10'000};

// A relayed connection needs a second descriptor.
bool has_descriptors_for_relay(const child::SessionServices& services,
                               child::SessionTable& sessions) {
  constexpr std::size_t kOthers = 400; // a batch, service connections, the channels to siblings
  std::size_t relayed = 0;
  sessions.sleepers().for_each(
      [&](int, const auto& asleep) { relayed += asleep.socket.tls != nullptr ? 1U : 0U; });
  sessions.for_each([&](const ClientSession& session) {
    relayed += session.tls() != nullptr ? 1U : 0U;
    for (const auto& backend : session.held()) relayed += backend->tls() != nullptr ? 1U : 0U;
  });
  rlimit limit{};
  ::getrlimit(RLIMIT_NOFILE, &limit);
  const std::size_t open = sessions.size() + services.backends.leases().bound();
  return relayed == 0 || open + relayed + kOthers <= limit.rlim_cur;
}

class Sender {
public:
  Sender(const child::SessionServices& services, const Channel& successor, Relay& relay)
      : services_(services), successor_(successor), relay_(relay) {}

  void add(ClientSession& session) {
    if (!session.can_be_carried()) {
      log::warning("upgrade: disconnecting {}, which has not come to rest",
                   session.describe_work());
      return session.shut_down();
    }
    if (session.is_streaming()) {
      auto [client, server] = session.detach_stream();
      return relay_.add_stream(std::move(client), std::move(server));
    }
    std::uint32_t listener = 0;
    if (const Place* place = session.listener()) listener = carry_listener(*place);
    batch_.sessions.push_back(session.carry(take_));
    batch_.sessions.back().listener = listener;
    if (sockets_.size() >= kFdsOfBatch) flush();
  }

  void flush() {
    const auto fds =
        std::views::transform(sockets_, &UniqueFd::get) | std::ranges::to<std::vector>();
    if (!fds.empty() && !successor_.send(Word::Sessions, encoded(batch_), fds, kSendPatience))
      log::error("upgrade: {} clients are disconnected, because the new child process does not "
                 "take them: {}",
                 batch_.sessions.size(), std::strerror(errno));
    batch_ = {};
    sockets_.clear();
  }

private:
  std::uint32_t carry_listener(const Place& place) {
    const auto next = static_cast<std::uint32_t>(listeners_.size() + 1);
    const auto [known, is_new] = listeners_.try_emplace(place, next);
    if (!is_new) return known->second;
    flush(); // its descriptor comes first in a batch
    batch_.listeners.push_back(services_.shared_listener.carry(place, take_));
    return next;
  }

  child::Backlog take(Stream::Remains remains) {
    child::Backlog backlog{std::exchange(remains.unread, {}), {}};
    if (remains.transport.tls != nullptr) {
      sockets_.push_back(relay_.add_encrypted(std::move(remains)));
    } else {
      backlog.unsent = std::move(remains.unsent);
      sockets_.push_back(std::move(remains.transport.socket));
    }
    return backlog;
  }

  const child::SessionServices& services_;
  const Channel& successor_;
  Relay& relay_;
  const child::TakeSocket take_ = std::bind_front(&Sender::take, this);
  SessionBatch batch_;
  std::vector<UniqueFd> sockets_;
  std::map<Place, std::uint32_t> listeners_;
};

} // namespace

Report find_obstacles(const child::SessionServices& services, child::SessionTable& sessions) {
  Report report;
  report.connections = static_cast<std::uint32_t>(sessions.size());
  sessions.for_each([&](const ClientSession& session) {
    if (!session.can_be_carried()) report.add_obstacle([&] { return session.describe_work(); });
  });
  const auto check = [&](bool is_obstacle, const char* text) {
    if (is_obstacle) report.add_obstacle([text] { return text; });
  };
  // Such a process may still commit, and the new program would not know of that write.
  check(services.backends.leases().ending() > 0 || !services.detached_cancels.empty(),
        "a server process that has not ended with its connection");
  check(services.rows.own_row().arriving > 0, "a client that is moving between child processes");
  check(!services.shared_listener.can_carry(), "a shared LISTEN connection that is busy");
  check(report.obstacles == 0 && !has_descriptors_for_relay(services, sessions),
        "a child process that lacks file descriptors for relaying its TLS connections");
  return report;
}

void send_sessions(const child::SessionServices& services, child::SessionTable& sessions,
                   const Channel& successor, Relay& relay) {
  services.backends.drop_idle(); // first, so that the servers have ended them in time
  if (!services.shared_listener.can_carry()) {
    sessions.for_each([](ClientSession& session) {
      if (session.listener() != nullptr) session.kill("the shared LISTEN connection was lost");
    });
  }
  Sender sender(services, successor, relay);
  sessions.leave_all([&](ClientSession& session) { sender.add(session); });
  sender.flush();
}

SessionReceiver::SessionReceiver(const child::SessionServices& services,
                                 child::SessionTable& sessions, Channel predecessor)
    : services_(services), sessions_(sessions), predecessor_(std::move(predecessor)) {
  if (!is_done())
    readable_.watch_read(services.runtime.loop(), predecessor_.fd(), [this] { receive(); });
}

void SessionReceiver::receive() {
  std::optional<Packet> packet = predecessor_.receive();
  if (is_done()) readable_.disarm();
  if (!packet) return;
  std::optional<SessionBatch> batch = packet->as<SessionBatch>();
  if (!batch) return log::error("upgrade: disconnecting clients whose state is invalid");
  std::size_t count = batch->listeners.size();
  for (const child::CarriedSession& session : batch->sessions)
    count += 1 + session.connections.size();
  packet->fds.resize(count); // the missing ones are invalid
  adopt(*batch, packet->fds);
}

void SessionReceiver::adopt(SessionBatch& batch, std::span<UniqueFd> fds) {
  const auto next = [&fds](std::size_t count) {
    return std::exchange(fds, fds.subspan(count)).first(count);
  };
  for (child::CarriedConnection& listener : batch.listeners) {
    UniqueFd socket = std::move(next(1).front());
    // New clients would keep the relay from ending.
    const bool is_for_all = !child::relay_of(socket.get());
    listeners_.push_back(services_.shared_listener.adopt(listener, std::move(socket), is_for_all));
  }
  for (child::CarriedSession& session : batch.sessions) {
    UniqueFd socket = std::move(next(1).front());
    const bool listens = session.listener > 0 && session.listener <= listeners_.size() &&
                         listeners_[session.listener - 1].has_value();
    const Place* listener = listens ? &*listeners_[session.listener - 1] : nullptr;
    if (!sessions_.receive(session, std::move(socket), next(session.connections.size()), listener))
      log::error(
          "upgrade: disconnecting a client whose state is invalid or whose socket is missing");
  }
}

} // namespace weir::upgrade
