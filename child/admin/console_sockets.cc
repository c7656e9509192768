// SHOW CLIENTS and SHOW SERVERS.
#include <fmt/format.h>

#include "child/admin/console_tables.h"
#include "common/admin/show_text.h"

namespace weir::admin {
namespace {

std::string pointer(std::uint64_t number) {
  return number == 0 ? std::string() : fmt::format("{:#x}", number);
}

constexpr std::ptrdiff_t kPgBouncerColumns = 21;
constexpr std::size_t kStateColumn = 4;
constexpr const char* kBufferColumns[] = {"recv_pos",    "pkt_pos",   "pkt_remain", "send_pos",
                                          "send_remain", "pkt_avail", "send_avail"};

} // namespace

Rowset show_sockets(const std::vector<SocketFacts>& sockets, bool clients) {
  Rowset out;
  out.columns = {{"type"},
                 {"user"},
                 {"database"},
                 {"replication"},
                 {"state"},
                 {"addr"},
                 {"port", kInt4},
                 {"local_addr"},
                 {"local_port", kInt4},
                 {"connect_time"},
                 {"request_time"},
                 {"wait", kInt4},
                 {"wait_us", kInt4},
                 {"close_needed", kInt4},
                 {"ptr"},
                 {"link"},
                 {"remote_pid", kInt4},
                 {"tls"},
                 {"application_name"},
                 {"prepared_statements", kInt4},
                 {"id", kInt4},
                 {"child", kInt4},
                 {"node", kInt4},
                 {"held_for"},
                 {"held_seconds", kInt8}};
  out.rows.reserve(sockets.size());
  for (const SocketFacts& s : sockets) {
    out.add(clients ? "C" : "S", s.user, s.database, s.replication, socket_state_text(s.state),
            s.address, s.port, s.local_address, s.local_port, zoned_time_text(s.connected_at),
            zoned_time_text(s.requested_at), s.wait_us / kMicroseconds, s.wait_us % kMicroseconds,
            s.close_needed, pointer(s.self), pointer(s.link), s.remote_pid, s.tls,
            s.application_name, s.prepared_statements, s.id, s.child,
            number_or_null(s.node == shmem::kDirectNode ? -1 : s.node), s.held_for,
            number_or_null(s.held_us < 0 ? -1 : s.held_us / kMicroseconds));
  }
  return out;
}

Rowset show_all_sockets(const Census& census, bool only_active) {
  Rowset out = show_sockets({}, true);
  auto at = out.columns.begin() + kPgBouncerColumns;
  for (const char* name : kBufferColumns) at = out.columns.insert(at, {name, kInt4}) + 1;
  for (const bool clients : {true, false}) {
    for (Row& row : show_sockets(clients ? census.clients : census.servers, clients).rows) {
      std::string& state = *row[kStateColumn];
      if (only_active && state == "idle") continue;
      if (clients && state == "idle") state = "active";
      state.insert(0, clients ? "cl_" : "sv_");
      row.insert(row.begin() + kPgBouncerColumns, std::size(kBufferColumns), "0");
      out.rows.push_back(std::move(row));
    }
  }
  return out;
}

// PgBouncer's other columns serve its online restart. They hold secrets, and stay NULL here.
Rowset show_fds(const Census& census) {
  constexpr std::uint32_t kBytea = 17;
  Rowset out;
  out.columns = {{"fd", kInt4},
                 {"task"},
                 {"user"},
                 {"database"},
                 {"addr"},
                 {"port", kInt4},
                 {"cancel", kInt8},
                 {"link", kInt4},
                 {"client_encoding"},
                 {"std_strings"},
                 {"datestyle"},
                 {"timezone"},
                 {"password"},
                 {"scram_client_key", kBytea},
                 {"scram_server_key", kBytea},
                 {"child", kInt4}};
  for (const bool clients : {true, false}) {
    for (const SocketFacts& s : clients ? census.clients : census.servers) {
      Row& row = out.rows.emplace_back(
          to_row(s.fd, clients ? "client" : "server", s.user, s.database, s.address, s.port));
      row.resize(out.columns.size());
      row.back() = std::to_string(s.child);
    }
  }
  return out;
}

} // namespace weir::admin
