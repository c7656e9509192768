#include "child/listener.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>

#include "child/balancer.h"
#include "child/pool/backend_cache.h"
#include "child/runtime/shared_rows.h"
#include "child/session_table.h"
#include "common/base/cpu_count.h"
#include "common/base/io/stream.h"
#include "common/base/log.h"
#include "common/config/config.h"
#include "common/process/descriptors.h"
#include "common/shmem/mapping.h"

namespace weir::child {
namespace {

constexpr Milliseconds kAcceptPause{10};
constexpr Milliseconds kLongPause{50}; // for one that has nothing else to do, unless it is stuck
// a session that ends in the meantime ends the pause too
constexpr Milliseconds kExhaustedPause{200};

// With fewer, one child's failure would disconnect too many clients.
constexpr int kLeastSpread = 4;

// The numeric address and its port, or "[local]" and 0 if it is not an IP address.
std::string peer_text(const sockaddr_storage& address, int& port) {
  char text[INET6_ADDRSTRLEN] = {};
  if (address.ss_family == AF_INET) {
    const auto& v4 = reinterpret_cast<const sockaddr_in&>(address);
    port = ntohs(v4.sin_port);
    // inet_ntop() uses sprintf(), which would be a noticeable part of a login.
    const auto* parts = reinterpret_cast<const std::uint8_t*>(&v4.sin_addr);
    std::string dotted = std::to_string(parts[0]);
    for (int i = 1; i < 4; ++i) (dotted += '.') += std::to_string(parts[i]);
    return dotted;
  }
  if (address.ss_family == AF_INET6) {
    const auto& v6 = reinterpret_cast<const sockaddr_in6&>(address);
    port = ntohs(v6.sin6_port);
    inet_ntop(AF_INET6, &v6.sin6_addr, text, sizeof text);
    return text;
  }
  port = 0;
  return "[local]";
}

} // namespace

Listener::Listener(const LoginServices& services, SessionTable& sessions,
                   std::function<void()> before_accept)
    : services_(services), sessions_(sessions), before_accept_(std::move(before_accept)),
      spread_(std::max(usable_cpus(), kLeastSpread)) {
  retry_.set(services.runtime.loop(), [this] {
    overdue_ = has_waiting_client();
    arm_all();
  });
}

void Listener::start() {
  auto& sockets = *services_.runtime.context().sockets;
  events_ = std::vector<FdEvent>(sockets.size());
  for (std::size_t i = 0; i < sockets.size(); ++i) {
    if (sockets[i].fd.valid())
      events_[i].watch_read(services_.runtime.loop(), sockets[i].fd.get(),
                            [this, i] { accept_from(i); });
  }
  if (is_held_) hold(true);
}

void Listener::hold(bool is_held) {
  is_held_ = is_held;
  if (!is_held) return arm_all();
  retry_.disarm();
  for (auto& event : events_) event.disarm();
}

void Listener::stop() {
  retry_.disarm();
  events_.clear();
  // As long as one process has a socket open the kernel takes clients in whom nobody will ever
  // hear.
  for (auto& socket : *services_.runtime.context().sockets) socket.fd.reset();
}

void Listener::stop_tcp() {
  auto& sockets = *services_.runtime.context().sockets;
  for (std::size_t i = 0; i < events_.size(); ++i) {
    if (sockets[i].is_unix) continue;
    events_[i].release();
    sockets[i].fd.reset();
  }
}

bool Listener::has_waiting_client() const {
  return std::ranges::any_of(*services_.runtime.context().sockets, [](const auto& socket) {
    pollfd waiting{socket.fd.get(), POLLIN, 0};
    return ::poll(&waiting, 1, 0) > 0;
  });
}

void Listener::arm_all() {
  for (auto& event : events_) {
    if (event.assigned()) event.arm();
  }
}

// A client's pool is unknown until it logs in. An entry that nobody uses must not spread the
// others.
bool Listener::expects_session_clients() const {
  constexpr std::int64_t kBurst = 4; // of logins, which may be the first of a session pool
  const Runtime& runtime = services_.runtime;
  if (!runtime.has_session_pools()) return false;
  shmem::Mapping& mapping = *runtime.context().mapping;
  if (runtime.modes().default_pool_mode == config::PoolMode::Session ||
      mapping.status().session_pool_used)
    return true;
  return mapping.total_clients() - services_.rows.authenticated_clients() >= kBurst;
}

// The clients of a small pool would otherwise wait for a connection that another child has. Plain
// session pools are left out: a pgbouncer.ini enables TLS to servers even if they have none.
bool Listener::gathers_clients() const {
  const Runtime& runtime = services_.runtime;
  if (runtime.smallest_pool() >= runtime.config().num_init_children) return false;
  return runtime.security().client_tls.enabled() ||
         (runtime.security().server_tls.enabled() && !expects_session_clients());
}

Listener::Turn Listener::turn() {
  const Runtime& runtime = services_.runtime;
  const int me = runtime.context().slot;
  read_loads(runtime.context(), services_.runtime.loop().now(), loads_);
  const std::int64_t max_pool = runtime.config().max_pool;
  const std::optional<NewClient> gathered =
      gathers_clients() ? whose_gathered_client(me, loads_, runtime.smallest_pool(), max_pool)
                        : std::nullopt;
  if (gathered) {
    pause_ = gathered == NewClient::Anothers ? kLongPause : kAcceptPause;
    // A burst of TLS handshakes makes clients overdue. One that strays would stay apart for good.
    if (gathered == NewClient::Anothers) return Turn::Never;
    return gathered == NewClient::Mine ? Turn::Now : Turn::IfOverdue;
  }
  // TLS clients and those of session pools cannot migrate when the load grows, so they are spread
  // from the start.
  const bool movable = !expects_session_clients() && !runtime.security().client_tls.enabled();
  // So are the first clients: after a restart many come at once, and no load is measured yet.
  const bool measured = services_.runtime.loop().now() - created_at_ > std::chrono::seconds(1);
  NewClient whose = movable && measured ? whose_new_client(me, loads_) : NewClient::Whoevers;
  if (whose == NewClient::Whoevers) whose = whose_spread_client(me, loads_, spread_, max_pool);
  pause_ = whose == NewClient::Anothers ? kLongPause : kAcceptPause;
  if (whose == NewClient::Mine) return Turn::Now;
  return is_overfull(me, loads_, max_pool) ? Turn::Never : Turn::IfOverdue;
}

void Listener::pause(Milliseconds time) {
  for (auto& event : events_) event.disarm();
  retry_.arm(time);
}

void Listener::exhausted(std::string_view cause, Milliseconds time) {
  if (const auto failures = failures_.happened(services_.runtime.loop().now())) {
    log::warning("cannot accept a client: {} ({} failed attempts since the last message)", cause,
                 *failures);
  }
  pause(time);
}

void Listener::reconsider() {
  if (!retry_.armed() || turn() != Turn::Now) return;
  retry_.disarm();
  arm_all();
}

void Listener::accept_from(std::size_t index) {
  before_accept_();
  const bool overdue = std::exchange(overdue_, false);
  const Turn next = turn();
  if (next == Turn::Never || (next == Turn::IfOverdue && !overdue)) return pause(pause_);
  const auto most_clients = static_cast<std::size_t>(services_.runtime.context().client_capacity);
  const bool full = sessions_.size() >= most_clients + process::kSpareClients;
  const auto most_pending = static_cast<std::size_t>(services_.runtime.config().max_pending_logins);
  const Monotonic now = services_.runtime.loop().now();
  if (full ? !services_.pending_logins.free_descriptor(now)
           : !services_.pending_logins.make_room(most_pending, now))
    return exhausted(full ? "too many open files"
                          : "too many clients are logging in; see max_pending_logins",
                     kAcceptPause);
  auto& socket = services_.runtime.context().sockets->at(index);
  sockaddr_storage address{};
  socklen_t size = sizeof address;
  UniqueFd fd(::accept4(socket.fd.get(), reinterpret_cast<sockaddr*>(&address), &size,
                        SOCK_NONBLOCK | SOCK_CLOEXEC));
  if (!fd.valid()) {
    if (errno == EMFILE || errno == ENFILE || errno == ENOMEM || errno == ENOBUFS) {
      if (errno == EMFILE || errno == ENFILE)
        services_.runtime.context().mapping->status().lacked_descriptors_at_ms =
            monotonic_milliseconds(now);
      exhausted(std::strerror(errno), kExhaustedPause);
    }
    return;
  }
  int port = 0;
  std::string peer = socket.is_unix ? "[local]" : peer_text(address, port);
  sessions_.add(std::move(fd), std::move(peer), port);
}

} // namespace weir::child
