#include "child/census.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <fstream>
#include <map>
#include <unordered_map>

#include "child/admin/console_command.h"
#include "child/runtime/shared_rows.h"
#include "child/runtime/socket_end.h"
#include "child/session/client_session.h"
#include "child/session_table.h"
#include "child/state/session_snapshot.h"
#include "common/config/config.h"

namespace weir::child {
namespace {

using admin::PoolCount;
using admin::SocketState;

bool wants(std::uint32_t wanted, admin::Asked what) {
  return (wanted & static_cast<std::uint32_t>(what)) != 0;
}

// Numbers that no two sockets of all children have at a time.
std::uint64_t client_number(const LoginServices& services, int session) {
  return static_cast<std::uint64_t>(services.runtime.context().slot + 1) << 32U |
         static_cast<std::uint64_t>(session + 1);
}
std::uint64_t server_number(const LoginServices& services, const Backend& backend) {
  return static_cast<std::uint64_t>(services.runtime.context().slot + 1) << 32U | 0x80000000U |
         static_cast<std::uint64_t>(backend.row + 1);
}

std::int64_t epoch_of(Monotonic moment) {
  if (moment == Monotonic{}) return 0;
  return epoch_seconds(wall_now() -
                       std::chrono::duration_cast<Wall::duration>(monotonic_now() - moment));
}

// Both ends of a socket; of a Unix socket PORT and the pid of the other process.
void name_ends(int fd, std::int32_t port, admin::SocketFacts& facts) {
  const auto name = [port](const SocketEnd& end) {
    return std::pair(end.family == AF_UNIX ? "unix" : end.address, end.port != 0 ? end.port : port);
  };
  facts.fd = fd;
  std::tie(facts.address, facts.port) = name(socket_end(fd, ::getpeername));
  std::tie(facts.local_address, facts.local_port) = name(socket_end(fd, ::getsockname));
  ucred peer{};
  socklen_t size = sizeof peer;
  if (const auto relay = facts.address == "unix" ? relay_of(fd) : std::nullopt) {
    std::tie(facts.local_address, facts.local_port) = name(relay->local);
    ::getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &size);
    facts.tls = fmt::format("relayed by process {}", peer.pid);
    return;
  }
  if (facts.address == "unix" && facts.remote_pid == 0 &&
      ::getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &size) == 0)
    facts.remote_pid = peer.pid;
}

std::string describe_tls(const TlsSession* tls) {
  return tls != nullptr ? tls->description() : "";
}

std::string_view replication_text(const BackendKey& key) {
  if (key.replication.empty()) return "none";
  return key.replication == "database" ? "logical" : "physical";
}

class Taker {
public:
  Taker(const LoginServices& services, const SessionTable& table, admin::Census& into)
      : services_(services), table_(table), into_(into) {
    for (const auto& session : table.sessions()) {
      if (session == nullptr) continue;
      for (const auto& backend : session->held()) holders_.emplace(backend.get(), session.get());
    }
  }

  void count_pools() {
    for (const auto& session : table_.sessions()) {
      if (session != nullptr) count(*session);
    }
    table_.sleepers().for_each([this](int, const Sleepers::Asleep& asleep) {
      if (const auto snapshot = decode_snapshot(as_bytes(asleep.bytes())))
        ++pool(snapshot->database, snapshot->server_user).count(PoolCount::ClActive);
    });
    for (const Backend* backend : services_.backend_rows.backends()) {
      if (backend != nullptr) count(*backend);
    }
    services_.backends.each_closing(
        [this](const std::string& database, const std::string& user, int closing) {
          pool(database, user).count(PoolCount::SvClosing) += closing;
        });
    services_.logins.each_used_pair(
        [this](const DatabaseTarget& target) { pool(target.database, target.user); });
    for (auto& [key, pool] : pools_) into_.pools.push_back(std::move(pool));
  }

  void list_clients(std::uint32_t wanted) {
    const bool lists_all = wants(wanted, admin::Asked::Clients);
    for (const auto& session : table_.sessions()) {
      if (session == nullptr || session->state() == ClientState::Startup ||
          session->state() == ClientState::Closing)
        continue;
      admin::Activity activity;
      if (wants(wanted, admin::Asked::Activity)) activity = session->report().activity();
      if (activity.state.empty() && !lists_all) continue;
      admin::SocketFacts facts = session->facts();
      facts.activity = std::move(activity);
      if (const Backend* backend = session->report().linked()) {
        facts.link = backend->row >= 0 ? server_number(services_, *backend) : 0;
        facts.node = backend->node();
      }
      facts.tls = describe_tls(session->tls());
      add_client(std::move(facts), session->slot(), session->fd(), session->identity().peer,
                 session->identity().peer_port);
    }
    if (!lists_all) return;
    table_.sleepers().for_each(
        [this](int slot, const Sleepers::Asleep& asleep) { list_asleep(slot, asleep); });
  }

  void list_servers() {
    for (const Backend* backend : services_.backend_rows.backends()) {
      if (backend != nullptr && backend->state() != BackendState::Closing) list(*backend);
    }
  }

private:
  void list_asleep(int slot, const Sleepers::Asleep& asleep) {
    const auto snapshot = decode_snapshot(as_bytes(asleep.bytes()));
    if (!snapshot) return;
    admin::SocketFacts facts;
    facts.database = snapshot->database;
    facts.user = snapshot->user;
    facts.replication = "none";
    facts.state = SocketState::Idle;
    facts.connected_at = snapshot->connected_epoch;
    facts.requested_at = epoch_of(asleep.active_at);
    facts.application_name = snapshot->application_name.substr(0, 63);
    facts.prepared_statements = static_cast<std::int32_t>(snapshot->statements.size());
    facts.id = static_cast<std::int32_t>(snapshot->cancel_pid);
    facts.serial = snapshot->serial;
    facts.state_bytes = static_cast<std::int64_t>(asleep.size);
    facts.largest_part = "suspended session";
    facts.tls = describe_tls(asleep.socket.tls.get());
    add_client(std::move(facts), slot, asleep.socket.fd(), snapshot->peer, snapshot->peer_port);
  }

  void add_client(admin::SocketFacts facts, int slot, int fd, const std::string& peer, int port) {
    facts.self = client_number(services_, slot);
    facts.child = getpid();
    name_ends(fd, static_cast<std::int32_t>(services_.runtime.config().port), facts);
    // Behind a load balancer, the socket's peer is not the client.
    if (peer != "[local]") {
      facts.address = peer;
      facts.port = port;
    }
    into_.clients.push_back(std::move(facts));
  }

  admin::PoolFacts& pool(const std::string& database, const std::string& user) {
    admin::PoolFacts& facts = pools_[{database, user}];
    facts.database = database;
    facts.user = user;
    return facts;
  }

  void count(const ClientSession& session) {
    if (session.state() == ClientState::Closing) return;
    if (session.state() == ClientState::Startup) {
      ++into_.logins;
      return;
    }
    admin::PoolFacts& facts = pool(session.identity().database, session.identity().key.user);
    ++facts.count(session.waits() ? PoolCount::ClWaiting : PoolCount::ClActive);
    facts.longest_wait_us = std::max(facts.longest_wait_us, session.report().waited_us());
    if (!session.report().cancelling()) return;
    ++facts.count(PoolCount::ClActiveCancelReq);
    ++facts.count(PoolCount::SvActiveCancel);
  }

  void count(const Backend& backend) {
    if (backend.state() == BackendState::Closing) return;
    admin::PoolFacts& facts = pool(backend.key().database, backend.key().user);
    switch (state_of(backend)) {
    case SocketState::BeingCanceled: ++facts.count(PoolCount::SvBeingCanceled); break;
    case SocketState::Idle: ++facts.count(PoolCount::SvIdle); break;
    case SocketState::Tested: ++facts.count(PoolCount::SvTested); break;
    case SocketState::Login: ++facts.count(PoolCount::SvLogin); break;
    default: ++facts.count(PoolCount::SvActive); break;
    }
  }

  SocketState state_of(const Backend& backend) const {
    switch (backend.state()) {
    case BackendState::Connecting:
    case BackendState::Authenticating: return SocketState::Login;
    case BackendState::Idle: return SocketState::Idle;
    case BackendState::Resetting: return SocketState::Tested;
    default: break;
    }
    const ClientSession* holder = holder_of(backend);
    return holder != nullptr && holder->report().linked() == &backend &&
                   holder->report().cancelling() && holder->report().answered()
               ? SocketState::BeingCanceled
               : SocketState::Active;
  }

  const ClientSession* holder_of(const Backend& backend) const {
    const auto it = holders_.find(&backend);
    return it != holders_.end() ? it->second : nullptr;
  }

  void list(const Backend& backend) {
    admin::SocketFacts facts;
    facts.database = backend.key().database;
    facts.user = backend.key().user;
    facts.replication = replication_text(backend.key());
    facts.state = state_of(backend);
    facts.connected_at = epoch_of(backend.connected_at);
    facts.tls = describe_tls(backend.tls());
    facts.close_needed = backend.tainted() || BackendCache::is_out_of_date(backend);
    facts.serial = backend.serial;
    facts.self = server_number(services_, backend);
    facts.remote_pid = backend.pid;
    facts.prepared_statements =
        static_cast<std::int32_t>(backend.prepared.size() + backend.shared.size());
    facts.id = static_cast<std::int32_t>(
        (static_cast<std::uint32_t>(services_.runtime.context().slot) << 20U | 0x80000U |
         static_cast<std::uint32_t>(backend.row)) +
        1);
    facts.child = getpid();
    facts.node = backend.node();
    facts.requested_at = epoch_of(backend.released_at);
    if (const ClientSession* holder = holder_of(backend)) {
      facts.link = client_number(services_, holder->slot());
      const admin::SocketFacts client = holder->facts();
      facts.requested_at = client.requested_at;
      facts.application_name = client.application_name;
    }
    name_ends(backend.fd(), backend.server.port, facts);
    if (!facts.tls.empty()) facts.address = backend.server.address; // and not that of a relay
    into_.servers.push_back(std::move(facts));
  }

  const LoginServices& services_;
  const SessionTable& table_;
  admin::Census& into_;
  std::unordered_map<const Backend*, const ClientSession*> holders_;
  std::map<std::pair<std::string, std::string>, admin::PoolFacts> pools_;
};

} // namespace

void take_census(const LoginServices& services, const SessionTable& table, std::uint32_t wanted,
                 admin::Census& into) {
  Taker taker(services, table, into);
  if (wants(wanted, admin::Asked::Pools)) taker.count_pools();
  if (wants(wanted, admin::Asked::Clients) || wants(wanted, admin::Asked::Activity))
    taker.list_clients(wanted);
  if (wants(wanted, admin::Asked::Servers)) taker.list_servers();
  if (!wants(wanted, admin::Asked::Network)) return;
  for (const HostResolver::Cached& name : services.groups.hosts().names())
    into.hosts.push_back(
        {name.host, name.ttl.count(), fmt::format("{}", fmt::join(name.addresses, ","))});
  std::int64_t mapped = 0;
  admin::ChildMemory& memory = into.memory.emplace_back();
  memory.pid = getpid();
  std::ifstream("/proc/self/statm") >> mapped >> memory.resident_pages;
}

} // namespace weir::child
