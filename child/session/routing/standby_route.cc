#include "child/session/routing/standby_route.h"

#include <netinet/in.h>
#include <sys/socket.h>
#include <sys/un.h>

#include "child/routing/standby_nodes.h"
#include "common/base/sqlstate.h"

namespace weir::child {
namespace {

constexpr const char* kNoStandbyHint =
    "SHOW POOL_NODES on the admin console gives each node's state and weight. standby_fallback = on allows the primary.";

bool has_node(const lb::NodeSet& nodes, int node) {
  return node >= 0 && nodes[static_cast<std::size_t>(node)];
}

// Sessions spread evenly by their number. `nodes` is not empty.
int node_for_session(const lb::NodeSet& nodes, std::uint64_t number) {
  std::size_t node = 0;
  for (std::uint64_t skip = number % nodes.count(); !nodes[node] || skip-- > 0;) ++node;
  return static_cast<int>(node);
}

} // namespace

std::optional<Error> StandbyRoute::login_refusal() const {
  if (client_.identity.is_replication())
    return make_fatal(sqlstate::kFeatureNotSupported,
                      "route = standby does not accept replication connections");
  if (!client_.servers->replicates())
    return make_fatal(
        sqlstate::kFeatureNotSupported, "route = standby needs a database on the backend nodes",
        "Its [databases] entry has a host, so pgweir does not know the server's role.");
  const shmem::NodeView& nodes = client_.nodes();
  const bool roles_are_known = shmem::all_checked(nodes) && !shmem::has_client_roles(nodes);
  if (!roles_are_known || client_.route().client.standby_fallback) return std::nullopt;
  // The client waits for a standby that is only suspect or lags.
  const lb::NodeSet allowed = route_standbys(nodes, balancer_.redirect());
  for (int id = 0; id < nodes.count; ++id) {
    const shmem::Node& node = nodes.at(id);
    const bool is_in_service =
        node.admin == shmem::NodeAdmin::Ready && !node.no_load_balance &&
        is_one_of(node.status, shmem::NodeStatus::Up, shmem::NodeStatus::Suspect);
    if (has_node(allowed, id) && id != nodes.primary && is_in_service) return std::nullopt;
  }
  // After this SQLSTATE, libpq tries its next host.
  return make_fatal(sqlstate::kCannotConnectNow, "no standby is available", {}, kNoStandbyHint);
}

bool StandbyRoute::can_change_server() const {
  const bool is_between_requests = core_.transaction.node() < 0 && core_.exchange.at_sync_point();
  const auto is_in_use = [this](Backend& one) {
    return one.status != 'I' || core_.connections.is_busy(one);
  };
  if (!is_between_requests || core_.connections.find(is_in_use) != nullptr ||
      tracking_.listen.listens())
    return false;
  if (core_.connections.empty()) return true;
  return tracking_.effects.pin(core_.names.has_unrepeatable()) == Pin::None;
}

ReadBalancer::Choice StandbyRoute::choose() {
  const Attempt& attempt = core_.attempt;
  const int held = core_.connections.empty() ? -1 : core_.connections.all().front()->node();
  if (held >= 0 && !can_change_server())
    return has_node(attempt.excluded(), held) ? ReadBalancer::Choice{} : use_or_await(held);
  const lb::NodeSet usable = balancer_.usable_standbys();
  if (has_node(usable, attempt.node())) return {{attempt.node()}};
  if (has_node(usable, held)) {
    // A move costs a reset, so a session that keeps its connection waits first.
    const lb::NodeSet current = usable & ~attempt.behind();
    const bool moves = !has_node(current, held) && current.any() &&
                       core_.has_waited(Milliseconds(client_.config().standby_wait_timeout));
    return use_or_await(moves ? node_for_session(current, client_.number) : held);
  }
  if (usable.any()) return choose_among(usable);
  const bool falls_back = client_.route().client.standby_fallback && !attempt.rejected_lagging();
  return {{falls_back ? client_.nodes().primary : -1}};
}

// Where a split read would use the primary, this one takes any standby that has caught up.
ReadBalancer::Choice StandbyRoute::choose_among(const lb::NodeSet& usable) {
  ReadBalancer::Choice balanced = balancer_.choose(true);
  if (balanced.waits()) balanced.node = -1;
  if (has_node(usable, balanced.waits() ? balanced.awaited : balanced.node)) return balanced;
  const lb::NodeSet current = usable & ~core_.attempt.behind();
  ReadBalancer::Choice choice =
      use_or_await(node_for_session(current.any() ? current : usable, client_.number));
  choice.drawn = balanced.drawn;
  return choice;
}

// A node that the batch has already chosen had all that it must see.
ReadBalancer::Choice StandbyRoute::use_or_await(int node) const {
  ReadBalancer::Choice choice;
  const bool lags = node != core_.attempt.node() && has_node(core_.attempt.behind(), node);
  (lags ? choice.awaited : choice.node) = node;
  return choice;
}

Error StandbyRoute::timeout_error(bool lags) {
  if (!lags)
    return make_error(sqlstate::kCannotConnectNow, "query_wait_timeout: no standby is available",
                      {}, kNoStandbyHint);
  return make_error(
      sqlstate::kCannotConnectNow, "query_wait_timeout: the standby has not caught up",
      "It lacks commits that the statement must see.",
      "Reduce the replication lag, or set causal_reads = session for a user that may read older data.");
}

Error StandbyRoute::statement_timeout_error() {
  return make_error(sqlstate::kQueryCanceled, "canceling statement due to statement timeout",
                    "The standby has not replayed the commits that the statement must see.",
                    "Reduce the replication lag, or see standby_port_causal_reads.");
}

Error StandbyRoute::snapshot_error() {
  return make_error(
      sqlstate::kFeatureNotSupported,
      "cannot check that the standby has caught up before this transaction takes its snapshot",
      "No health check samples this server, and the transaction cannot be started again.",
      "Start the request with BEGIN and run a query before LOCK, or set sr_check_user and give each standby its own node.");
}

bool is_on_port(int fd, std::int64_t port) {
  sockaddr_storage address{};
  socklen_t size = sizeof address;
  if (::getsockname(fd, reinterpret_cast<sockaddr*>(&address), &size) != 0) return false;
  if (address.ss_family == AF_INET)
    return ntohs(reinterpret_cast<const sockaddr_in&>(address).sin_port) == port;
  if (address.ss_family == AF_INET6)
    return ntohs(reinterpret_cast<const sockaddr_in6&>(address).sin6_port) == port;
  // An abstract name begins with a NUL byte.
  const std::string_view path(&reinterpret_cast<const sockaddr_un&>(address).sun_path[1]);
  return path.ends_with(fmt::format(".s.PGSQL.{}", port));
}

} // namespace weir::child
