#include "parent/systemd.h"

#include <event2/util.h>
#include <fmt/format.h>
#include <sys/socket.h>
#include <systemd/sd-daemon.h>

#include <cstring>

#include "common/base/sqlstate.h"

namespace weir::parent {

Result<Activation> take_activation() {
  Activation activation;
  if (std::uint64_t limit = 0; sd_watchdog_enabled(1, &limit) > 0)
    activation.watchdog = std::chrono::microseconds(limit);
  const int count = sd_listen_fds(1); // also sets close-on-exec
  if (count < 0) {
    return fail(make_fatal(
        sqlstate::kConnectionFailure,
        fmt::format("cannot use the sockets that LISTEN_FDS names: {}", std::strerror(-count))));
  }
  for (int fd = SD_LISTEN_FDS_START; fd < SD_LISTEN_FDS_START + count; ++fd) {
    if (sd_is_socket(fd, AF_UNSPEC, SOCK_STREAM, 1) <= 0 ||
        evutil_make_socket_nonblocking(fd) != 0) {
      return fail(
          make_fatal(sqlstate::kConnectionFailure,
                     fmt::format("descriptor {} from systemd is not a listening stream socket", fd),
                     {}, "Use only ListenStream in the socket unit, and do not set Accept."));
    }
    activation.sockets.push_back({UniqueFd(fd), sd_is_socket(fd, AF_UNIX, 0, -1) > 0});
  }
  return activation;
}

void notify_systemd(const std::string& state) {
  sd_notify(0, state.c_str());
}

void SystemdWatchdog::start(EventLoop& loop, std::chrono::microseconds limit) {
  if (limit.count() <= 0) return;
  timer_.set(loop, [this, limit] {
    notify_systemd("WATCHDOG=1");
    timer_.arm(limit / 4);
  });
  timer_.arm(Milliseconds::zero());
}

} // namespace weir::parent
