// Connects and writes again and again, and measures the time without service. It abandons an
// attempt early, so that the figure is pgweir's and not that of TCP's retransmissions.
#pragma once

#include <libpq-fe.h>
#include <poll.h>

#include <atomic>
#include <chrono>
#include <memory>
#include <string>
#include <thread>

#include "test/support/connection.h"
#include "test/support/provoked_events.h"

namespace weir::test {

class ServiceProbe {
public:
  explicit ServiceProbe(std::string conninfo)
      : conninfo_(std::move(conninfo)),
        thread_([this](const std::stop_token& stop) { run(stop); }) {
    provoke("@steady_inserts");
  }

  int served() const { return served_; }
  // The longest time between two writes since the last call, in seconds.
  double longest_pause() { return longest_.exchange(0); }

private:
  using Clock = std::chrono::steady_clock;

  static bool ready(PGconn* connection, short event, int milliseconds) {
    pollfd socket{PQsocket(connection), event, 0};
    return ::poll(&socket, 1, milliseconds) == 1;
  }
  bool attempt() const {
    const std::unique_ptr<PGconn, decltype(&PQfinish)> owned(PQconnectStart(conninfo_.c_str()),
                                                             &PQfinish);
    PGconn* connection = owned.get();
    for (auto state = PGRES_POLLING_WRITING; state != PGRES_POLLING_OK;
         state = PQconnectPoll(connection)) {
      const bool reads = state == PGRES_POLLING_READING;
      if (state == PGRES_POLLING_FAILED ||
          !ready(connection, reads ? POLLIN : POLLOUT, reads ? 1000 : 50))
        return false;
    }
    if (PQsendQuery(connection, "INSERT INTO written(v) VALUES ('probe')") == 0) return false;
    while (PQisBusy(connection) != 0) {
      if (!ready(connection, POLLIN, 1000) || PQconsumeInput(connection) == 0) return false;
    }
    return PQresultStatus(ResultPtr(PQgetResult(connection)).get()) == PGRES_COMMAND_OK;
  }
  void run(const std::stop_token& stop) {
    for (Clock::time_point last; !stop.stop_requested();) {
      if (attempt()) {
        const Clock::time_point now = Clock::now();
        const double pause = std::chrono::duration<double>(now - last).count();
        if (served_ > 0 && pause > longest_) longest_ = pause;
        last = now;
        ++served_;
      }
      std::this_thread::sleep_for(std::chrono::milliseconds(30));
    }
  }

  const std::string conninfo_;
  std::atomic<int> served_{0};
  std::atomic<double> longest_{0};
  std::jthread thread_;
};

} // namespace weir::test
