#include "common/admin/show_processes.h"

#include <algorithm>

#include "common/admin/show_text.h"

namespace weir::admin {
namespace {

using shmem::ClientPhase;
using shmem::SessionRow;

constexpr std::string_view kNoClient = "Wait for connection";

// Which of several clients' states tells most of their process.
int busyness(const SessionRow& session) {
  switch (session.phase()) {
  case ClientPhase::AwaitBackend:
  case ClientPhase::AwaitPrimary:
  case ClientPhase::Preparing:
  case ClientPhase::InExchange: return 4;
  case ClientPhase::Idle: return session.status == 'I' ? 2 : 3;
  case ClientPhase::Startup: return 1;
  case ClientPhase::Closing: break;
  }
  return 0;
}

const SessionRow* newest_logged_in(const ProcessFacts& process) {
  const SessionRow* newest = nullptr;
  for (const SessionRow& session : process.sessions) {
    if (session.database.view().empty()) continue;
    if (newest == nullptr || session.connected_at > newest->connected_at) newest = &session;
  }
  return newest;
}

std::string_view process_status(const ProcessFacts& process) {
  const auto busiest = std::ranges::max_element(process.sessions, {}, busyness);
  return busiest == process.sessions.end() ? kNoClient : client_status_text(*busiest);
}

} // namespace

std::string_view client_status_text(const SessionRow& session) {
  switch (busyness(session)) {
  case 4: return "Execute command";
  case 3: return "Idle in transaction";
  case 2: return "Idle";
  case 1: return "Connecting";
  default: return kNoClient;
  }
}

Rowset show_processes(std::span<const ProcessFacts> processes) {
  Rowset out;
  out.columns = {{"pool_pid", kInt4},
                 {"start_time"},
                 {"client_connection_count", kInt8},
                 {"database"},
                 {"username"},
                 {"backend_connection_time"},
                 {"pool_counter", kInt8},
                 {"status"},
                 {"clients", kInt4},
                 {"waiting", kInt4},
                 {"draining"},
                 {"busy_percent", kInt4},
                 {"asleep", kInt4},
                 {"moved_away", kInt8}};
  for (const ProcessFacts& process : processes) {
    const SessionRow* newest = newest_logged_in(process);
    std::int64_t oldest = 0;
    std::uint64_t uses = 0;
    for (const shmem::BackendRow& backend : process.backends) {
      if (oldest == 0 || backend.created_at < oldest) oldest = backend.created_at;
      uses += backend.uses;
    }
    out.add(process.pid, time_text(process.started_at), process.served,
            newest != nullptr ? newest->database.view() : "",
            newest != nullptr ? newest->user.view() : "", time_text(oldest), uses,
            process_status(process), process.clients, process.waiting,
            process.draining ? "true" : "false", (process.busy + 5) / 10, process.asleep,
            process.moved_away);
  }
  return out;
}

} // namespace weir::admin
