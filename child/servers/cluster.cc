#include "child/servers/cluster.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/config/foreign_files.h"
#include "common/config/topology.h"
#include "common/shmem/mapping.h"

namespace weir::child {
namespace {

constexpr Milliseconds kBetweenRecalls{300};
constexpr int kMovedPrimary = -2; // the last primary has a new address and may be another server

std::uint64_t place_of(std::string_view host, std::string_view address, int port) {
  return std::hash<std::string>()(fmt::format("{} {} {}", host, address, port));
}

// Health publishes these before the parent publishes the address that replaces them.
std::vector<std::uint64_t> read_earlier_places(const shmem::Observations& observations, int node) {
  shmem::Observation seen;
  for (int i = 0; i < 100 && !observations.read(node, seen); ++i) {
  }
  std::vector<std::uint64_t> places;
  for (const auto& address : seen.earlier_addresses) {
    if (!address.view().empty())
      places.push_back(place_of(seen.hostname.view(), address.view(), seen.port));
  }
  return places;
}

bool weight_differs(const shmem::NodeView& a, const shmem::NodeView& b, int node) {
  return a.has(node) && b.has(node) && a.at(node).weight != b.at(node).weight;
}

// A drained node takes nothing new. If it is the primary, the child acts as if there were none:
// writes wait, and the standbys serve reads, logins and catalog lookups.
void withhold_drained(shmem::NodeView& view) {
  for (int id = 0; id < view.count; ++id) {
    shmem::Node& node = view.at(id);
    if (!node.drain.active()) continue;
    if (node.admin == shmem::NodeAdmin::Ready) node.admin = shmem::NodeAdmin::Draining;
    if (id == view.primary) view.primary = -1;
  }
}

// After withhold_drained(): the primary that clients wait for until ATTACH NODE, or -1.
int find_drained_primary(const shmem::NodeView& view) {
  for (int id = 0; view.primary < 0 && id < view.count; ++id) {
    const shmem::Node& node = view.at(id);
    if (node.drain.active() && node.role == shmem::NodeRole::Primary && !node.detached()) return id;
  }
  return -1;
}

} // namespace

Cluster::Cluster(Runtime& runtime, SharedRows& rows, std::function<void()> on_isolation)
    : runtime_(runtime), rows_(rows), positions_(runtime.context().mapping->wal_positions()),
      isolation_(runtime.loop(), *runtime.context().mapping, std::move(on_isolation)),
      load_(std::make_unique<lb::ClusterLoad>(runtime.random().next())) {}

bool Cluster::is_outdated() const {
  shmem::Mapping& mapping = *runtime_.context().mapping;
  return mapping.node_table().epoch() != nodes_.epoch ||
         mapping.observations().dropped_addresses() != dropped_addresses_seen_;
}

TopologyChange Cluster::refresh() {
  const auto old = std::make_unique<shmem::NodeView>(nodes_);
  dropped_addresses_seen_ = runtime_.context().mapping->observations().dropped_addresses();
  for (int i = 0; i < 100 && !runtime_.context().mapping->node_table().read(nodes_); ++i) {
  }
  withhold_drained(nodes_);
  let_through(nodes_, isolation_.passage());
  if (drained_primary_ >= 0) drain_ended_at_ms_ = monotonic_milliseconds(runtime_.loop().now());
  drained_primary_ = find_drained_primary(nodes_);
  if (nodes_.primary >= 0 && !nodes_.held) holds_lock_holders_ = false;
  if (nodes_.abandons_anchors) holds_lock_holders_ = true;
  lacks_check_login_ = shmem::has_client_roles(nodes_);
  TopologyChange change;
  for (int id = nodes_.count; id < old->count; ++id) change.lost.set(static_cast<std::size_t>(id));
  bool any = drained_primary_ >= 0; // clients wait for it, also while it restarts
  for (int id = 0; id < nodes_.count; ++id) {
    compare_node(id, *old, change);
    any = any || keeps_connections(id);
  }
  change.grown |= change.recovered.any() && old->count > 0;
  const NodeMask were_blocked = std::exchange(blocked_standbys_, lb::blocked_standbys(nodes_));
  change.grown |= (were_blocked & ~blocked_standbys_).any();
  if (change.grown) draw_readers_anew();
  if (any) no_node_since_.reset();
  if (!any && !no_node_since_) no_node_since_ = runtime_.loop().now();
  if (old->successor.node >= 0) promotion_ended_at_ = runtime_.loop().now();
  change.primary_changed = nodes_.primary != old->primary;
  // A frozen primary completes pending logins when it resumes, and must not receive writes then.
  if (change.primary_changed && old->primary >= 0 && !node_accepts(old->primary))
    change.lost.set(static_cast<std::size_t>(old->primary));
  if (node_accepts(nodes_.primary) && nodes_.primary != last_primary_)
    change.primary_replaced = std::exchange(last_primary_, nodes_.primary) != -1;
  return change;
}

void Cluster::compare_node(int id, const shmem::NodeView& old, TopologyChange& change) {
  const auto index = static_cast<std::size_t>(id);
  const shmem::Node& node = nodes_.nodes[index];
  const std::uint64_t place_before =
      std::exchange(places_[index], place_of(node.hostname.view(), node.address.view(), node.port));
  const std::vector<std::uint64_t> earlier_before = std::exchange(
      earlier_places_[index], read_earlier_places(runtime_.context().mapping->observations(), id));
  const auto is_gone = [&](std::uint64_t place) { return !has_place(id, place); };
  const bool moved = id < old.count && is_gone(place_before); // possibly to another server
  const bool same = !moved && id < old.count;
  const bool accepted = same && old.nodes[index].usable();
  if (!nodes_.nodes[index].seen_connected) rows_.not_seen(id);
  endpoints_.follow(nodes_, id, moved);
  const Sighting& server_before = old.nodes[index].endpoint.server;
  const bool was_standby = server_before.in_recovery && server_before.id != node.endpoint.server.id;
  const bool is_replaced = was_standby || has_other_history(server_before, node.endpoint.server);
  if ((moved || is_replaced) && id == last_primary_) last_primary_ = kMovedPrimary;
  // Idle connections also go after a switch within the name's addresses: the old one has failed.
  change.moved[index] = id < old.count && (place_before != places_[index] ||
                                           std::ranges::any_of(earlier_before, is_gone));
  change.lost[index] = same && old.nodes[index].keeps_connections() && !keeps_connections(id);
  change.no_logins[index] = accepted && keeps_connections(id) && !node_accepts(id);
  change.recovered[index] = !accepted && node_accepts(id);
  change.grown |= weight_differs(old, nodes_, id);
  const bool was_out_of_service = same && old.nodes[index].status != shmem::NodeStatus::Unknown &&
                                  !old.nodes[index].keeps_connections();
  if (change.recovered[index] && was_out_of_service && id != nodes_.primary)
    load_->node(id).start_slowly();
  if (change.moved[index] || change.lost[index]) on_connection_lost(id);
}

int Cluster::withheld_primary() const {
  if (nodes_.primary >= 0) return nodes_.held ? nodes_.primary : -1;
  if (drained_primary_ >= 0 || !runtime_.config().use_watchdog) return drained_primary_;
  // The other members see a switchover as the fencing of a primary that is up.
  const bool is_deposed = nodes_.has(last_primary_) && nodes_.at(last_primary_).fenced() &&
                          nodes_.at(last_primary_).status != shmem::NodeStatus::Down;
  return is_deposed ? last_primary_ : -1;
}

bool Cluster::is_changing_primary() const {
  constexpr std::chrono::seconds kRepointingTime{15};
  return nodes_.successor.node >= 0 ||
         (promotion_ended_at_ && runtime_.loop().now() - *promotion_ended_at_ < kRepointingTime);
}

int Cluster::login_node() const {
  if (node_accepts(nodes_.primary)) return nodes_.primary;
  for (int id = 0; id < nodes_.count; ++id) {
    if (node_accepts(id)) return id;
  }
  return -1;
}

bool Cluster::knows_roles() const {
  return config::knows_roles(runtime_.config()) || lacks_check_login_;
}

bool Cluster::nothing_reachable() const {
  // At the start health has not looked at any yet.
  return no_node_since_ && runtime_.loop().now() - *no_node_since_ >=
                               std::max(runtime_.login_wait(), std::chrono::seconds(1));
}

bool Cluster::is_out_of_touch() const {
  return runtime_.config().use_watchdog &&
         passage_at(runtime_.context().mapping->watchdog(),
                    monotonic_milliseconds(runtime_.loop().now())) != shmem::Passage::All;
}

void Cluster::draw_readers_anew() {
  nodes_grown_at_ = runtime_.loop().now();
}

std::span<const shmem::ReplicationDelay> Cluster::delays() {
  const auto count = static_cast<std::size_t>(nodes_.count);
  if (runtime_.policy().delay_limit().set() ||
      runtime_.policy().write_keeps() == lb::WriteKeeps::RecentTables) {
    for (int id = 0; id < nodes_.count; ++id) read_delay(id);
  }
  return {delays_.data(), count};
}

void Cluster::read_delay(int node) {
  shmem::ReplicationDelay& delay = delays_[static_cast<std::size_t>(node)];
  runtime_.context().mapping->observations().delays.read(node, delay);
  if (has_client_positions() && runtime_.config().replication_delay_source_cmd.empty())
    delay = {0, 0, monotonic_milliseconds(runtime_.loop().now()), true};
  // Without a measurement from before a drain, there can be none until it ends.
  if (drained_primary_ >= 0 && delay.measured_at == 0)
    delay = {0, 0, monotonic_milliseconds(runtime_.loop().now())};
}

int Cluster::on_statement_start(int node) {
  constexpr Milliseconds kReadPeriod{1};
  if (runtime_.loop().now() - statements_read_at_ >= kReadPeriod) {
    statements_read_at_ = runtime_.loop().now();
    for (int id = 0; id < nodes_.count; ++id)
      load_->node(id).set_running_elsewhere(rows_.statements_elsewhere(id));
  }
  const int concurrency = load_->node(node).on_start();
  rows_.set_statements(node, load_->node(node).running());
  return concurrency;
}

void Cluster::on_statement_end(int node) {
  load_->node(node).on_end();
  rows_.set_statements(node, load_->node(node).running());
}

const lb::NodeLoads& Cluster::loads() {
  if (loads_at_ != runtime_.loop().now()) { // once a turn of the loop
    loads_at_ = runtime_.loop().now();
    rows_.read_loads(nodes_.count, loads_);
  }
  return loads_;
}

std::int64_t Cluster::connect_timeout(int node) const {
  if (node >= 0 && static_cast<std::size_t>(node) < runtime_.config().backends.size())
    return config::login_timeout_ms(runtime_.config(),
                                    runtime_.config().backends[static_cast<std::size_t>(node)]);
  return runtime_.config().connect_timeout;
}

std::uint64_t Cluster::primary_lsn_after(std::int64_t written_at) {
  await_sample(written_at);
  return positions_.primary_lsn_after(written_at);
}

void Cluster::request_barrier(std::int64_t after_us) {
  if (positions_.requests().barrier(after_us, 1)) wake_sampler();
}

void Cluster::request_sample(std::int64_t written_at) {
  if (positions_.requests().after_write(written_at)) wake_sampler();
}

void Cluster::request_sample_after_read(std::int64_t read_at) {
  if (positions_.requests().after_read(read_at)) wake_sampler();
}

void Cluster::await_sample(std::int64_t written_at) {
  request_sample(written_at);
  if (positions_.requests().missed(monotonic_milliseconds(runtime_.loop().now()))) wake_sampler();
}

void Cluster::wake_sampler() const {
  runtime_.context().wakes->at(process::RoleContext::kHealthWake).notify_sample();
}

void Cluster::on_connection_lost(int node) {
  connection_lost_at_us_.at(static_cast<std::size_t>(node)) =
      monotonic_microseconds(monotonic_now());
}

void Cluster::suspect(int node) {
  if (node == shmem::kDirectNode) return;
  on_connection_lost(node);
  runtime_.context().mapping->suspicions().add(node);
  runtime_.context().wakes->at(process::RoleContext::kHealthWake).notify();
}

void Cluster::request_check(int node) {
  constexpr Milliseconds kBetweenChecks{100};
  Monotonic& last = check_requested_at_.at(static_cast<std::size_t>(node));
  if (runtime_.loop().now() - last < kBetweenChecks) return;
  last = runtime_.loop().now();
  runtime_.context().mapping->looks().add(node);
  runtime_.context().wakes->at(process::RoleContext::kHealthWake).notify();
}

shmem::Observation Cluster::observation(int node) const {
  shmem::Observation seen;
  runtime_.context().mapping->observations().read(node, seen);
  return seen;
}

void Cluster::recall_idle(int node) {
  Monotonic& last = recalled_.at(static_cast<std::size_t>(node));
  if (last != Monotonic{} && runtime_.loop().now() - last < kBetweenRecalls) return;
  last = runtime_.loop().now();
  runtime_.context().mapping->idle_recalls().add(node);
  runtime_.wake_children();
}

void Cluster::recall_database(std::string_view database) {
  constexpr std::chrono::seconds kServerPatience{6}; // it waits 5 s for other connections to end
  runtime_.context().mapping->database_recalls().add(
      database, monotonic_milliseconds(runtime_.loop().now() + kServerPatience));
  runtime_.wake_children();
}

void Cluster::end_recall(std::string_view database) {
  runtime_.context().mapping->database_recalls().remove(database);
}

NodeMask Cluster::take_recalls() {
  NodeMask recalled;
  for (int node = 0; node < shmem::kMaxNodes; ++node) {
    const auto index = static_cast<std::size_t>(node);
    const std::uint64_t count = runtime_.context().mapping->idle_recalls().count(node);
    recalled[index] = std::exchange(recalls_seen_[index], count) != count;
  }
  return recalled;
}

} // namespace weir::child
