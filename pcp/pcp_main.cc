#include "pcp/pcp_main.h"

#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstring>
#include <memory>
#include <utility>
#include <vector>

#include "common/base/io/event.h"
#include "common/base/io/inet_address.h"
#include "common/base/log.h"
#include "common/base/spaced_reports.h"
#include "common/base/sqlstate.h"
#include "common/config/config.h"
#include "common/config/log_settings.h"
#include "common/shmem/mapping.h"
#include "pcp/command_runner.h"
#include "pcp/messages/pcp_protocol.h"
#include "pcp/pcp_session.h"

namespace weir::pcp {
namespace {

// by TCP, and as many by Unix sockets: who can crowd one has not the other
constexpr std::ptrdiff_t kMostSessions = 64;
constexpr std::ptrdiff_t kMostOfAddress = 32;
constexpr std::chrono::milliseconds kExhaustedPause{200};
constexpr std::chrono::seconds kReportPause{1};

class PcpServer {
public:
  explicit PcpServer(process::RoleContext& context) : context_(context), commands_(context) {}

  int run() {
    log::configure(config::log_settings(commands_.config()));
    on_hup_.watch(loop_, SIGHUP, [this] { commands_.reload(); });
    const Wake& wake = context_.wakes->at(process::RoleContext::kPcpWake);
    on_wake_.watch_read(loop_, wake.fd(), [this, &wake] {
      wake.drain();
      // one that ends in here leaves sessions_, and is destroyed after this turn
      std::vector<PcpSession*> now;
      for (const auto& session : sessions_) now.push_back(session.get());
      for (PcpSession* session : now) session->look_for_outcome();
    });
    for (process::ListenSocket& socket : *context_.pcp_sockets) {
      listeners_.push_back(std::make_unique<FdEvent>());
      listeners_.back()->watch_read(loop_, socket.fd.get(),
                                    [this, &socket] { accept_from(socket); });
    }
    pause_.set(loop_, [this] {
      for (auto& listener : listeners_) listener->arm();
    });
    beat_.set(loop_, [this] {
      context_.mapping->status().pcp_beat.fetch_add(1, std::memory_order_relaxed);
      beat_.arm(std::chrono::seconds(1));
    });
    beat_.arm(Milliseconds::zero());
    if (context_.mapping->status().config_generation.load() != context_.config_generation)
      commands_.reload();
    loop_.run();
    return 0;
  }

private:
  void accept_from(const process::ListenSocket& socket) {
    sockaddr_storage address{};
    socklen_t size = sizeof address;
    UniqueFd fd(::accept4(socket.fd.get(), reinterpret_cast<sockaddr*>(&address), &size,
                          SOCK_NONBLOCK | SOCK_CLOEXEC));
    if (!fd.valid()) return refused(errno);
    if (!socket.is_unix) set_tcp_options(fd.get());
    std::string peer = socket.is_unix
                           ? std::string(PcpSession::kLocal)
                           : InetAddress::of(reinterpret_cast<sockaddr*>(&address)).text();
    if (!make_room(peer)) return refuse(fd.get());
    sessions_.push_back(
        std::make_unique<PcpSession>(loop_, std::move(fd), std::move(peer), commands_,
                                     [this](PcpSession& session) { forget(session); }));
  }

  void refused(int error) {
    if (error != EMFILE && error != ENFILE && error != ENOMEM && error != ENOBUFS) return;
    if (reports_.happened(loop_.now()))
      log::warning("PCP: cannot accept a connection: {}", std::strerror(error));
    for (auto& listener : listeners_) listener->disarm();
    pause_.arm(kExhaustedPause);
  }

  // As much as goes out at once: nobody is waited for.
  static void refuse(int fd) {
    const std::string out =
        error_packet(make_fatal(sqlstate::kTooManyConnections, "too many PCP connections",
                                "all PCP connections are running a command; try again"));
    static_cast<void>(::send(fd, out.data(), out.size(), MSG_NOSIGNAL | MSG_DONTWAIT));
  }

  bool make_room(const std::string& peer) {
    const bool local = peer == PcpSession::kLocal;
    return (local ||
            keep_below(kMostOfAddress,
                       [&](const PcpSession& session) { return session.peer() == peer; })) &&
           keep_below(kMostSessions,
                      [&](const PcpSession& session) { return session.local() == local; });
  }

  // Of MOST sessions that are ALIKE the oldest that has not logged in goes, or the one that was
  // idle for longest. False: all are at work, or are being refused.
  template <typename Alike> bool keep_below(std::ptrdiff_t most, const Alike& alike) {
    std::ptrdiff_t count = 0;
    PcpSession* stranger = nullptr;
    PcpSession* idle = nullptr;
    for (const auto& session : sessions_) {
      if (!alike(*session)) continue;
      ++count;
      if (stranger == nullptr && session->logging_in()) stranger = session.get();
      if (session->idle() && (idle == nullptr || session->active_at() < idle->active_at()))
        idle = session.get();
    }
    if (count < most) return true;
    if (reports_.happened(loop_.now())) {
      log::warning("PCP: the limit of {} connections is reached: {}", most,
                   stranger != nullptr ? "closing the oldest connection that has not logged in"
                   : idle != nullptr   ? "closing the connection that has been idle longest"
                                       : "refusing new connections");
    }
    if (stranger != nullptr) {
      stranger->end();
    } else if (idle != nullptr) {
      idle->make_room();
    }
    return stranger != nullptr || idle != nullptr;
  }

  void forget(const PcpSession& session) {
    const auto it = std::find_if(sessions_.begin(), sessions_.end(),
                                 [&](const auto& each) { return each.get() == &session; });
    if (it == sessions_.end()) return;
    loop_.destroy_later(std::move(*it));
    sessions_.erase(it);
  }

  process::RoleContext& context_;
  EventLoop loop_;
  CommandRunner commands_;
  std::vector<std::unique_ptr<PcpSession>> sessions_; // the oldest first
  std::vector<std::unique_ptr<FdEvent>> listeners_;
  SpacedReports reports_{kReportPause};
  SignalEvent on_hup_;
  FdEvent on_wake_;
  Timer pause_;
  Timer beat_;
};

} // namespace

int pcp_main(process::RoleContext& context) {
  log::set_process_name("pcp");
  std::signal(SIGPIPE, SIG_IGN);
  return PcpServer(context).run();
}

} // namespace weir::pcp
