#include "tools/rejoin/peers.h"

#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <future>

#include "common/base/lsn.h"
#include "tools/rejoin/report.h"

namespace weir::rejoin {
namespace {

// Every role can read these columns. Backup tools and logical subscribers are not followers.
constexpr const char* kPeerQuery = R"(
SELECT pg_backend_pid(), pg_is_in_recovery(), inet_client_port(),
  extract(epoch FROM pg_postmaster_start_time()) || ' ' || current_setting('port'),
  (SELECT reset_val FROM pg_settings WHERE name = 'default_transaction_read_only'),
  EXISTS (SELECT FROM pg_stat_wal_receiver),
  (SELECT count(*) FROM pg_stat_replication r JOIN pg_stat_activity a USING (pid)
    WHERE a.datid IS NULL
      AND r.application_name !~ '^(pg_basebackup|pg_receivewal|barman|pgweir rejoin)'))";

struct Probe {
  Peer peer;
  std::vector<Address> upstream;
};

// The process that serves the connection is a child of the local postmaster. The client's port in
// its title rules out an equal process ID on another machine.
bool is_local_backend(const LocalServer& local, pid_t backend, const std::string& client_port) {
  const auto titles = local.processes();
  const auto found = titles.find(backend);
  const std::string mark = client_port.empty() ? "[local]" : "(" + client_port + ")";
  return found != titles.end() && found->second.find(mark) != std::string::npos;
}

// libpq reports that such a file does not exist.
std::string unreadable_files(const Settings& conninfo) {
  std::string text;
  for (const char* keyword : {"sslrootcert", "sslcert", "sslkey", "sslcrl", "passfile"}) {
    const std::string file = value_of(conninfo, keyword);
    if (::eaccess(file.c_str(), R_OK) != 0 && errno == EACCES)
      text += fmt::format("the server's user may not read {}: move it to a directory such as "
                          "/etc/postgresql, and correct {}; ",
                          file, keyword);
  }
  return text;
}

Peer::State state_after_error(const Settings& conninfo, const std::string& error) {
  const bool timed_out = error.find("timeout expired") != std::string::npos;
  const PGPing ping = timed_out ? PQPING_NO_RESPONSE : PQping(format_conninfo(conninfo).c_str());
  const bool was_starting = error.find("the database system is") != std::string::npos;
  if (ping == PQPING_REJECT || was_starting) return Peer::State::Starting;
  // An expired certificate says no more about the cluster than silence does.
  if (is_handshake_error(error)) return Peer::State::Unreachable;
  if (!is_network_error(error)) return Peer::State::LoginFailed;
  // The server may have started between the two connections.
  return ping == PQPING_OK ? Peer::State::Starting : Peer::State::Unreachable;
}

Status read_marks(const SetupConnection& server, bool is_standby, Peer& peer) {
  // Any role could choose such an application_name, so only one like pgweir's counts.
  const auto slots = server.rows(
      "SELECT name FROM (SELECT slot_name::text FROM pg_replication_slots UNION ALL "
      "SELECT application_name FROM pg_stat_activity WHERE pg_has_role(usesysid, 'pg_monitor', 'USAGE')"
      ") AS marks (name)");
  if (!slots) return fail(slots.error());
  for (const SqlRow& row : *slots) {
    const std::string slot = row.at(0).value_or("");
    peer.asked_to_follow = std::max(peer.asked_to_follow, mark_timeline(slot, "follow"));
    if (is_standby) continue;
    if (mark_timeline(slot, "detached") == peer.history.back().id) peer.is_detached = true;
    peer.chosen_up_to = std::max(peer.chosen_up_to, mark_timeline(slot, "primary"));
    if (mark_timeline(slot, "rejected") == peer.history.back().id) peer.is_rejected = true;
    peer.lacks_commits |= mark_timeline(slot, "lost") != 0;
  }
  return {};
}

Probe probe(const Settings& login, const Address& address, const LocalServer& local) {
  Probe found;
  Peer& peer = found.peer;
  peer.address = address;
  const Settings conninfo = with_defaults(at_address(login, address));
  // This login cannot succeed, and some releases of libpq build its error from undefined memory.
  const std::string bad_ca = unreadable_files({{"sslrootcert", value_of(login, "sslrootcert")}});
  if (!bad_ca.empty() && value_of(login, "sslmode").starts_with("verify-") &&
      !address.host.starts_with('/')) {
    peer.state = Peer::State::LoginFailed;
    peer.error = bad_ca + "no connection was attempted";
    return found;
  }
  const SetupConnection server("", conninfo);
  if (!server.ok()) {
    peer.state = state_after_error(conninfo, server.error());
    if (peer.state == Peer::State::LoginFailed) peer.error = unreadable_files(conninfo);
    peer.error += server.error();
    return found;
  }
  const auto rows = server.rows(kPeerQuery);
  const auto cell = [&rows](std::size_t column) { return rows->at(0).at(column).value_or(""); };
  // A proxy gives its clients cancel keys of its own.
  if (rows && cell(0) != std::to_string(PQbackendPID(server.get()))) {
    peer.state = Peer::State::Proxy;
    return found;
  }
  Status known = rows ? identify(conninfo, peer) : fail(rows.error());
  if (known) known = read_marks(server, cell(1) == "t", peer);
  if (!known) {
    peer.state = Peer::State::LoginFailed;
    peer.error = known.error().message;
    return found;
  }
  peer.state = cell(1) == "t" ? Peer::State::Standby : Peer::State::Writable;
  peer.is_local = is_local_backend(local, PQbackendPID(server.get()), cell(2));
  peer.instance = peer.system_id + " " + cell(3);
  peer.read_only = cell(4) == "on";
  peer.receives = cell(5) == "t";
  peer.followers = static_cast<int>(number_in(cell(6)));
  if (peer.state == Peer::State::Standby)
    found.upstream = addresses_in(upstream_of(server)).value_or(std::vector<Address>{});
  return found;
}

// Adds a probe for each address that has none yet.
void probe_all(const Settings& login, const std::vector<Address>& addresses,
               const LocalServer& local, std::vector<Probe>& probes) {
  std::vector<Address> seen;
  seen.reserve(probes.size() + addresses.size());
  for (const Probe& done : probes) seen.push_back(done.peer.address);
  std::vector<std::future<Probe>> running;
  for (const Address& address : addresses) {
    if (std::ranges::count(seen, address) > 0) continue;
    seen.push_back(address);
    running.push_back(std::async(std::launch::async, [&] { return probe(login, address, local); }));
  }
  for (auto& one : running) probes.push_back(one.get());
}

std::optional<Address> local_address(const LocalServer& local) {
  if (local.pid() == 0) return std::nullopt;
  std::string host = local.pid_file_line(6);
  if (host == "*" || host == "0.0.0.0" || host == "::") host = "localhost";
  if (host.empty()) host = local.pid_file_line(5);
  if (host.empty()) return std::nullopt;
  return Address{host, local.pid_file_line(4)};
}

} // namespace

Result<SqlRow> ReplicationLink::first_row(const std::string& command) const {
  PGconn* connection = connection_.get();
  if (!connection_.is_connected() || PQsendQuery(connection, command.c_str()) == 0)
    return failure(connection_.brief_error());
  const auto rows = result_rows(LibpqResult(PQgetResult(connection)).get());
  if (!rows || rows->empty()) return failure(connection_.brief_error());
  // The further results of BASE_BACKUP are the whole cluster, which is not wanted.
  if (!command.starts_with("BASE_BACKUP")) PQclear(PQgetResult(connection));
  return rows->front();
}

ReplicationLink::Wal ReplicationLink::read_wal(std::uint64_t lsn, std::size_t size,
                                               std::uint32_t timeline) const {
  constexpr int kQuietMilliseconds = 2000;
  constexpr int kHeaderBytes = 25; // of XLogData
  PGconn* connection = connection_.get();
  const std::string command =
      fmt::format("START_REPLICATION PHYSICAL {} TIMELINE {}", format_lsn(lsn), timeline);
  Wal wal;
  if (PQresultStatus(connection_.execute(command).get()) != PGRES_COPY_BOTH) return wal;
  for (pollfd socket{PQsocket(connection), POLLIN, 0};;) {
    char* message = nullptr;
    const int length = PQgetCopyData(connection, &message, 1);
    const std::unique_ptr<char, decltype(&PQfreemem)> owner(message, PQfreemem);
    if (length > kHeaderBytes && *message == 'w')
      wal.bytes += std::string_view(message, static_cast<std::size_t>(length))
                       .substr(kHeaderBytes, size - wal.bytes.size());
    if (wal.bytes.size() == size) return wal;
    if (length < 0) break;
    if (length > 0) continue;
    if (::poll(&socket, 1, kQuietMilliseconds) <= 0 || PQconsumeInput(connection) == 0) return wal;
  }
  const auto ended = result_rows(LibpqResult(PQgetResult(connection)).get());
  wal.is_removed = !ended && ended.error().sqlstate == "58P01"; // undefined_file
  return wal;
}

Settings with_defaults(Settings conninfo) {
  // The primary_conninfo of pg_basebackup -R may name the pseudo-database.
  if (value_of(conninfo, "dbname") == "replication") conninfo.erase("dbname");
  conninfo.insert({{"dbname", "postgres"},
                   {"connect_timeout", "3"},
                   {"keepalives_idle", "10"},
                   {"keepalives_interval", "5"},
                   {"keepalives_count", "4"}});
  conninfo["application_name"] = "pgweir rejoin";
  return conninfo;
}

Status identify(const Settings& conninfo, Peer& peer) {
  const ReplicationLink link(conninfo);
  const auto system = link.first_row("IDENTIFY_SYSTEM");
  if (!system) return fail(system.error());
  if (system->size() < 3) return failure("the reply to IDENTIFY_SYSTEM is malformed");
  peer.system_id = cell_text(*system, 0);
  peer.lsn = parse_lsn(cell_text(*system, 2)).value_or(0);
  const auto timeline = static_cast<std::uint32_t>(number_in(cell_text(*system, 1)));
  std::string text;
  if (timeline > 1) {
    const auto file = link.first_row(fmt::format("TIMELINE_HISTORY {}", timeline));
    if (!file) return fail(file.error());
    text = cell_text(*file, 1);
  }
  const auto history = parse_history(timeline, text);
  if (!history) return failure("the timeline history is malformed");
  peer.history = *history;
  return {};
}

Settings upstream_of(const SetupConnection& server) {
  // pg_settings omits what the role may not see. The grants for pg_rewind allow the second way.
  std::string text = server.text("SELECT setting FROM pg_settings WHERE name = 'primary_conninfo'");
  const auto may_read =
      server.value("SELECT has_function_privilege('pg_read_binary_file(text)', 'EXECUTE')");
  if (text.empty() && may_read == "t") {
    const auto file = server.value(
        "SELECT convert_from(pg_read_binary_file('postgresql.auto.conf'), 'SQL_ASCII')");
    text = setting_in(file.value_or(""), "primary_conninfo");
  }
  return primary_conninfo_in(text);
}

std::vector<Peer> survey_peers(const Settings& login, std::vector<Address> listed,
                               const std::optional<Address>& chosen, const LocalServer& local) {
  if (chosen) listed.insert(listed.begin(), *chosen);
  std::vector<Probe> probes;
  probe_all(login, listed, local, probes);
  const auto any = [&probes](auto test) {
    return std::ranges::any_of(probes, [&](const Probe& one) { return test(one.peer); });
  };
  const auto own = local_address(local);
  if (own && !any([](const Peer& peer) { return peer.is_local; })) {
    const std::size_t before = probes.size();
    probe_all(login, {*own}, local, probes);
    if (probes.size() > before && !probes.back().peer.is_local) probes.pop_back();
  }
  const auto is_primary = [](const Peer& peer) {
    return peer.state == Peer::State::Writable && !peer.is_local;
  };
  constexpr int kLongestCascade = 4;
  for (int hop = 0; hop < kLongestCascade && !chosen && !any(is_primary); ++hop) {
    std::vector<Address> upstream;
    for (const Probe& one : probes)
      upstream.insert(upstream.end(), one.upstream.begin(), one.upstream.end());
    probe_all(login, upstream, local, probes);
  }
  std::vector<Peer> peers;
  std::map<std::string, std::size_t> instances;
  for (Probe& one : probes) {
    one.peer.is_chosen = one.peer.address == chosen;
    const auto [first, is_new] = instances.emplace(one.peer.instance, peers.size());
    if (is_new || one.peer.instance.empty()) {
      peers.push_back(one.peer);
    } else if (one.peer.is_local) {
      peers[first->second].is_local = true;
    }
  }
  return peers;
}

std::vector<Address> local_upstream(const Settings& login, const std::vector<Peer>& peers,
                                    const LocalServer& local) {
  const Settings conninfo = primary_conninfo_in(local.setting("primary_conninfo"));
  std::vector<Address> upstream = addresses_in(conninfo).value_or(std::vector<Address>{});
  for (Address& address : upstream) {
    if (std::ranges::count(peers, address, &Peer::address) > 0) continue;
    const std::string instance = probe(login, address, local).peer.instance;
    const auto same = std::ranges::find(peers, instance, &Peer::instance);
    if (!instance.empty() && same != peers.end()) address = same->address;
  }
  return upstream;
}

std::string describe(const Peer& peer) {
  const std::string name = peer.address.text() + (peer.is_local ? " (this server)" : "");
  const std::string position =
      fmt::format("timeline {} at {}", peer.history.back().id, format_lsn(peer.lsn));
  const char* mark = peer.is_marked() ? ", chosen by pgweir" : "";
  if (peer.is_rejected) mark = ", rejected by pgweir";
  switch (peer.state) {
  case Peer::State::Writable:
    return fmt::format("{}: {}primary on {}, standbys: {}{}", name,
                       peer.read_only ? "read-only " : "", position, peer.followers, mark);
  case Peer::State::Standby: return fmt::format("{}: standby on {}", name, position);
  case Peer::State::Proxy: return name + ": a proxy";
  default: return name + ": " + peer.error;
  }
}

} // namespace weir::rejoin
