#include "child/backend/role_finder.h"

#include "child/protocol/retry.h"
#include "common/base/log.h"
#include "common/base/server_identity.h"
#include "common/shmem/mapping.h"

namespace weir::child {
namespace {

constexpr Milliseconds kRoleTick{250};
constexpr Milliseconds kUrgentRolePeriod{500};
constexpr Milliseconds kRolePeriod{5000};
constexpr Milliseconds kRoleRetry{10000};

// The time between two queries of the node's role, or nothing if it needs none.
std::optional<Milliseconds> role_period(const shmem::NodeView& view, int id) {
  const shmem::Node& node = view.nodes.at(static_cast<std::size_t>(id));
  const bool is_second_writable = node.role == shmem::NodeRole::Primary && id != view.primary &&
                                  node.status != shmem::NodeStatus::Down && !node.holds_place;
  if (node.status != shmem::NodeStatus::Up && !is_second_writable) return std::nullopt;
  if (view.primary < 0 || node.role_source == shmem::RoleSource::Unreported)
    return kUrgentRolePeriod;
  const bool all_are_standbys =
      view.nodes.at(static_cast<std::size_t>(view.primary)).role == shmem::NodeRole::Standby;
  return is_second_writable || all_are_standbys ? std::optional(kRolePeriod) : std::nullopt;
}

std::string_view identity_cell(const QueryRows& rows, std::size_t column) {
  if (rows.size() != 1 || column >= rows[0].size()) return {};
  const std::optional<std::string>& cell = rows[0][column];
  return cell ? std::string_view(*cell) : std::string_view();
}

} // namespace

bool RoleFinder::must_identify(const Backend& backend) const {
  const Cluster& cluster = services_.cluster;
  if (!backend.key().replication.empty() || !backend.servers()->knows_roles()) return false;
  const bool is_standby = backend.parameters.standby().value_or(false);
  return is_standby || !cluster.is_primary(backend.node()) ||
         shmem::has_client_roles(cluster.nodes());
}

void RoleFinder::on_identified(Backend& backend, const InternalResult& result, Monotonic asked_at) {
  backend.server_id = parse_server_id(identity_cell(result.rows, 1));
  // The query runs once, and without its answer each causal read needs a check of its own.
  if (result.error && is_transient(result.error->sqlstate)) backend.taint(CloseCause::CheckFailed);
  const std::string_view role = identity_cell(result.rows, 0);
  const std::optional<bool> in_recovery =
      role.empty() ? backend.parameters.standby() : std::optional(role == "t");
  if (in_recovery && !backend.has_moved())
    report(backend.node(), backend.server_id, *in_recovery, asked_at);
}

void RoleFinder::offer(const BackendKey& key, const std::optional<auth::Secret>& secret) {
  if (!shmem::has_client_roles(services_.cluster.nodes()) || !key.replication.empty() ||
      !servers_of(services_, key)->replicates())
    return;
  login_ = {{key.database, key.user, {}, {}}, secret};
  if (!timer_.armed()) timer_.arm(Milliseconds::zero());
}

// A privilege can be granted later.
bool RoleFinder::asks_only_role() const {
  return rejected_at_ &&
         services_.runtime.loop().now() - *rejected_at_ < Milliseconds(SightingLimit::kMemoryMs);
}

void RoleFinder::query_due_nodes() {
  const shmem::NodeView& view = services_.cluster.nodes();
  if (!login_) return;
  if (!shmem::has_client_roles(view) || !servers_of(services_, login_->key)->replicates())
    return login_.reset();
  timer_.arm(kRoleTick);
  const Monotonic now = services_.runtime.loop().now();
  shmem::ServerReports& reports = services_.runtime.context().mapping->server_reports();
  for (int id = 0; id < view.count; ++id) {
    const std::optional<Milliseconds> period = role_period(view, id);
    const auto failed = retry_at_.find(id);
    const bool rests = failed != retry_at_.end() && now < failed->second;
    if (period && !rests && !running_.test(static_cast<std::size_t>(id)) &&
        reports.claim_query(id, monotonic_milliseconds(now), period->count()))
      query(id);
  }
}

void RoleFinder::query(int node) {
  running_.set(static_cast<std::size_t>(node));
  ServiceQuery query{
      login_->key,
      std::string(asks_only_role() ? "SELECT pg_catalog.pg_is_in_recovery()" : kIdentityQuery),
      {},
      ledger::ServiceUse::Lookup};
  query.as_client = {node, services_.credentials.for_server(login_->key.target(), login_->secret)};
  // An open connection would stay with its server when the address moves.
  query.as_client.one_query = services_.cluster.endpoints().of(node)->forwarded;
  services_.service_client.run(
      std::move(query), guard_,
      [this, node, asked_at = monotonic_now()](const Result<QueryRows>& rows) {
        on_answer(node, rows, asked_at);
      });
}

void RoleFinder::on_answer(int node, const Result<QueryRows>& rows, Monotonic asked_at) {
  running_.reset(static_cast<std::size_t>(node));
  if (rows && !identity_cell(*rows, 0).empty()) {
    retry_at_.erase(node);
    return report(node, parse_server_id(identity_cell(*rows, 1)), identity_cell(*rows, 0) == "t",
                  asked_at);
  }
  const bool query_failed =
      !rows && rows.error().severity != Severity::Fatal && !is_transient(rows.error().sqlstate);
  if (query_failed && !asks_only_role()) {
    rejected_at_ = services_.runtime.loop().now();
    return;
  }
  if (!services_.cluster.node_accepts(node)) return; // the health check reports that
  if (retry_at_.insert_or_assign(node, services_.runtime.loop().now() + kRoleRetry).second)
    log::warning("node {}: cannot query its role with a client's login: {}", node,
                 rows ? "the query returned no valid row" : rows.error().one_line());
}

void RoleFinder::report(int node, ServerId server, bool in_recovery, Monotonic asked_at) {
  const process::RoleContext& context = services_.runtime.context();
  const bool changed = context.mapping->server_reports().report(
      node, {server, in_recovery, monotonic_milliseconds(asked_at)});
  const shmem::Node& row = services_.cluster.nodes().nodes.at(static_cast<std::size_t>(node));
  if (changed || row.role_source == shmem::RoleSource::Unreported)
    context.wakes->at(process::RoleContext::kHealthWake).notify();
}

} // namespace weir::child
