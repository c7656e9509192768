#include "child/session/routing/read_balancer.h"

#include "child/routing/show_route.h"
#include "child/routing/standby_nodes.h"
#include "lb/choose.h"
#include <cmath>
#include <set>

namespace weir::child {
namespace {

// The nodes of which a redirected read that was not drawn yet may use one: of both outcomes of the
// redirect's ratio.
std::vector<int> redirected_nodes(const lb::Redirect& redirect, const shmem::NodeView& view,
                                  const lb::NodeSet& allowed) {
  std::set<int> nodes;
  const auto add = [&](double unit) {
    const lb::RedirectChoice choice = lb::apply_redirect(redirect, unit, view.primary, allowed);
    std::vector<int> some;
    for (std::size_t id = 0; id < choice.nodes.size(); ++id) {
      if (choice.nodes.test(id) && view.nodes[id].weight > 0) some.push_back(static_cast<int>(id));
    }
    const int only = choice.node >= 0 ? choice.node : some.empty() ? view.primary : -1;
    if (only >= 0) some.assign(1, only);
    nodes.insert(some.begin(), some.end());
  };
  if (redirect.ratio > 0) add(0);
  if (redirect.ratio < 1) add(std::nextafter(1.0, 0.0));
  return {nodes.begin(), nodes.end()};
}

} // namespace

// Nodes where a read would have to wait, or that refuse logins of this database and user.
lb::NodeSet ReadBalancer::avoided() const {
  lb::NodeSet nodes;
  const auto& groups = client_.login->groups;
  for (std::size_t id = 0; id < groups.size(); ++id) {
    if (groups[id] != nullptr && groups[id]->refuses()) nodes.set(id);
  }
  for (const auto& backend : core_.connections.all())
    nodes.set(static_cast<std::size_t>(backend->node()), core_.connections.is_busy(*backend));
  if (client_.nodes().held && client_.nodes().primary >= 0)
    nodes.set(static_cast<std::size_t>(client_.nodes().primary));
  if (client_.standby_only && client_.nodes().successor.node >= 0)
    nodes.set(static_cast<std::size_t>(client_.nodes().successor.node));
  // The standby route is like a direct connection, and pg_dump needs all of its own on one node.
  if (!client_.standby_only) nodes |= client_.services.cluster.blocked_standbys();
  return nodes;
}

[[gnu::always_inline]] inline lb::ReaderInputs ReadBalancer::inputs(bool standby_only) const {
  return {.view = client_.nodes(),
          .policy = client_.policy(),
          .candidates = standby_only ? lb::Candidates::Standbys : lb::Candidates::Readable,
          .excluded = core_.attempt.excluded() | avoided(),
          .delays = client_.services.cluster.delays(),
          .now = client_.now_ms()};
}

ReadBalancer::Choice ReadBalancer::choose_named(int node, bool standby_only) const {
  if (!lb::may_read(inputs(standby_only), node)) return {{client_.nodes().primary}};
  if (!core_.attempt.behind().test(static_cast<std::size_t>(node))) return {{node}};
  return {placer_.place(node), node, true};
}

lb::Redirect ReadBalancer::redirect() const {
  const ClientIdentity& identity = client_.identity;
  return client_.policy().redirect(identity.application_name, identity.database, identity.user);
}

bool ReadBalancer::has_standby() const {
  return client_.servers->replicates() &&
         lb::choose(client_.nodes(),
                    lb::eligible(client_.nodes(), lb::Candidates::Standbys) & ~avoided(), 0.5) >= 0;
}

lb::NodeSet ReadBalancer::usable_standbys() const {
  lb::NodeSet nodes;
  if (!client_.servers->replicates()) return nodes;
  const lb::ReaderInputs in = inputs(true);
  for (int id = 0; id < in.view.count; ++id)
    nodes[static_cast<std::size_t>(id)] = lb::may_read(in, id);
  const lb::Redirect wanted = redirect_ ? *redirect_ : redirect();
  // Lag is no reason to leave that node, or the connections of pg_dump could not share a snapshot.
  const bool names_one = wanted.to == lb::Redirect::To::Node && wanted.ratio >= 1;
  if (names_one && lb::may_read(in, wanted.node))
    return lb::NodeSet().set(static_cast<std::size_t>(wanted.node));
  return nodes & route_standbys(in.view, wanted);
}

bool ReadBalancer::must_draw_again() const {
  constexpr std::uint32_t kReadsPerDraw = 128;
  constexpr std::chrono::seconds kMeasuredChoiceLifetime{1};
  const Cluster& cluster = client_.services.cluster;
  if (chosen_at_ <= cluster.nodes_grown_at()) return true;
  const lb::Algorithm algorithm = client_.policy().algorithm();
  if (algorithm == lb::Algorithm::Adaptive || !client_.shares_connections()) return false;
  if (algorithm != lb::Algorithm::Weighted && client_.now() - chosen_at_ >= kMeasuredChoiceLifetime)
    return causal_.allows_move();
  // Sessions on a node without a queue would get more than its share of the reads.
  const bool move_needs_sample = core_.attempt.wanted().read_at_us != 0;
  return chosen_at_ <= cluster.read_queued_at() &&
         (!move_needs_sample || choices_ >= kReadsPerDraw);
}

// In session pooling, a session keeps each connection that it has used. So it takes another one
// for the sake of the weights only from a pool that is mostly free.
lb::NodeSet ReadBalancer::crowded() const {
  constexpr std::int64_t kUsablePart = 4;
  lb::NodeSet nodes;
  if (client_.shares_connections() || core_.connections.empty()) return nodes;
  // The pools of one database and user have the same size on all nodes.
  const BackendGroup& own = *core_.connections.all().front()->home;
  const std::int64_t limit =
      std::min({own.limits.pool_size, own.limits.database, own.limits.user, own.limits.node});
  const std::int64_t max_pool = client_.config().max_pool;
  for (std::size_t id = 0; std::cmp_less(id, client_.nodes().count); ++id) {
    if (core_.connections.at(static_cast<int>(id)) != nullptr) continue;
    const BackendGroup* group = client_.group(static_cast<int>(id));
    const std::int64_t used_here = group != nullptr ? group->total - std::ssize(group->idle) : 0;
    const std::int64_t used = client_.services.cluster.loads().connections[id];
    nodes[id] = (used + 1) * kUsablePart > limit ||
                (max_pool > 0 && (used_here + 1) * kUsablePart > max_pool);
  }
  return nodes;
}

// For load_balance_algorithm = adaptive.
int ReadBalancer::assign(const lb::ReaderInputs& in) const {
  lb::ClusterLoad& load = client_.services.cluster.load();
  const std::int64_t now_us = client_.now_us();
  lb::RedirectChoice allowed =
      lb::apply_redirect(in.redirect, in.redirect_unit, in.view.primary,
                         lb::eligible(in.view, in.candidates) & ~in.excluded);
  if (allowed.node >= 0) return allowed.node;
  const auto kept = static_cast<std::size_t>(in.kept);
  const bool may_stay = in.kept >= 0 && allowed.nodes.test(kept) && in.view.at(in.kept).weight > 0;
  if (may_stay && !causal_.allows_move()) return in.kept;
  if (may_stay && load.node(in.kept).factor(now_us) > lb::NodeLoad::kSlowFactor) {
    allowed.nodes &= ~crowded().reset(kept);
  } else if ((may_stay || core_.attempt.excluded().any()) && in.view.primary >= 0) {
    // A full standby refuses at once, but on the primary the read would queue with the writers.
    const auto primary = static_cast<std::size_t>(in.view.primary);
    if (crowded()[primary]) allowed.nodes.reset(primary);
  }
  const auto [node, passed_over] =
      load.assign(in.view, allowed.nodes, may_stay ? in.kept : -1, now_us);
  if (passed_over >= 0) {
    client_.services.rows.counts(passed_over)
        .count(load.node(passed_over).is_recovering() ? shmem::Diversion::Recovering
                                                      : shmem::Diversion::Slow);
  }
  return node;
}

// The node that the read should use if it can, or -1 to draw one.
int ReadBalancer::own_node(const lb::ReaderInputs& in) const {
  if (core_.attempt.rejected_lagging()) {
    const int previous = core_.attempt.wanted().read_node; // it has what the session has read
    const bool is_usable = in.view.has(previous) && in.view.at(previous).weight > 0;
    return is_usable && in.redirect.to == lb::Redirect::To::None ? previous : -1;
  }
  if (core_.attempt.drawn() >= 0) return core_.attempt.drawn();
  return in.policy.algorithm() == lb::Algorithm::Adaptive && in.view.count > 1 ? assign(in)
                                                                               : in.kept;
}

ReadBalancer::Choice ReadBalancer::choose(bool standby_only) {
  using enum lb::Algorithm;
  Cluster& cluster = client_.services.cluster;
  Random& random = client_.services.runtime.random();
  const shmem::NodeView& nodes = cluster.nodes();
  const lb::Algorithm algorithm = client_.policy().algorithm();
  const bool has_drawn = core_.attempt.drawn() >= 0;
  if (!has_drawn && core_.transaction.node() < 0 && must_draw_again()) node_ = -1;
  causal_.retry_failed_sampling();
  if (!redirect_) redirect_ = redirect();
  if (redirect_unit_ < 0 || client_.config().statement_level_load_balance)
    redirect_unit_ = random.unit();
  lb::ReaderInputs inputs = this->inputs(standby_only);
  inputs.kept = kept_node();
  inputs.redirect = *redirect_;
  if (is_one_of(algorithm, LeastConnections, LeastLatency)) inputs.loads = &cluster.loads();
  inputs.redirect_unit = redirect_unit_;
  inputs.random_unit = random.unit();
  // A request for a suspected primary would wait, while a standby answers at once.
  if (nodes.primary >= 0 && !cluster.node_accepts(nodes.primary) &&
      (lb::eligible(nodes, lb::Candidates::Standbys) & ~inputs.excluded).any())
    inputs.excluded.set(static_cast<std::size_t>(nodes.primary));
  if (!client_.config().site.empty()) inputs.excluded |= lb::other_sites(inputs);
  inputs.kept = own_node(inputs);
  const lb::Reader reader = lb::choose_reader(inputs);
  const bool is_by_hint = standby_only && !client_.standby_only;
  if (reader.drawn >= 0 && !is_by_hint && core_.attempt.excluded().none() && !nodes.held) {
    choices_ = node_ < 0 ? 1 : choices_ + 1;
    if (node_ < 0 || reader.drawn != node_) chosen_at_ = client_.now();
    node_ = reader.drawn;
  }
  return reader.node < 0 ? Choice{{nodes.primary}} : place(inputs, reader);
}

// The session keeps its node, even if this read runs on another.
ReadBalancer::Choice ReadBalancer::place(const lb::ReaderInputs& in,
                                         const lb::Reader& reader) const {
  const int primary = in.view.primary;
  const int previous = core_.attempt.wanted().read_node;
  const bool lags = core_.attempt.behind().test(static_cast<std::size_t>(reader.node));
  const bool moves_to_primary =
      reader.drawn == primary && previous != primary && in.redirect.to == lb::Redirect::To::None;
  if (!lags && (!moves_to_primary || causal_.return_wait(core_.attempt.wanted()) == 0))
    return {{reader.node}, reader.drawn};
  lb::NodeSet standbys;
  for (int id = 0; id < in.view.count; ++id) {
    const bool is_alternative = in.view.at(id).weight > 0 && lb::may_read(in, id);
    standbys[static_cast<std::size_t>(id)] = id != primary && (id == reader.node || is_alternative);
  }
  // A redirect that keeps reads off a node still does.
  standbys &= lb::apply_redirect(in.redirect, in.redirect_unit, primary,
                                 lb::NodeSet(standbys).reset(static_cast<std::size_t>(reader.node)))
                  .nodes.set(static_cast<std::size_t>(reader.node));
  return {placer_.place(reader.node, standbys), reader.drawn, lags};
}

std::vector<int> ReadBalancer::candidates(const lb::Target& target, int current,
                                          const lb::NodeSet& behind) const {
  if (!client_.servers->replicates()) return {client_.servers->writer()};
  const shmem::NodeView& view = client_.nodes();
  lb::ReaderInputs choice = inputs(target.prefer_standby);
  choice.excluded |= behind;
  if (target.scope == lb::Scope::Node && target.node >= 0 && target.node < view.count &&
      !lb::may_read(inputs(false), target.node))
    choice.excluded.set(static_cast<std::size_t>(target.node));
  std::vector<int> nodes = route_nodes(target, view, current, kept_node(), choice.excluded);
  if (target.scope != lb::Scope::AnyReadable) return nodes;
  if (redirect().to != lb::Redirect::To::None && kept_node() < 0)
    nodes = redirected_nodes(redirect(), view,
                             lb::eligible(view, choice.candidates) & ~choice.excluded);
  std::set<int> within_lag;
  for (const int node : nodes) {
    choice.kept = node;
    const int used = lb::choose_reader(choice).node;
    within_lag.insert(used >= 0 ? used : view.primary);
  }
  return {within_lag.begin(), within_lag.end()};
}

void ReadBalancer::on_nodes_changed(bool grown) {
  if (grown && core_.transaction.node() < 0) node_ = -1;
  if (node_ < 0 || core_.connections.empty() || core_.connections.acquiring()) return;
  if (!lb::eligible_node(client_.nodes(), node_) || core_.connections.at(node_) == nullptr)
    node_ = -1;
}

void ReadBalancer::save(SessionSnapshot& snapshot) const {
  snapshot.reader_node = node_;
  snapshot.redirect_unit = redirect_unit_;
}

void ReadBalancer::restore(const SessionSnapshot& snapshot, Monotonic active_at) {
  if (active_at >= client_.services.cluster.nodes_grown_at()) node_ = snapshot.reader_node;
  chosen_at_ = active_at;
  redirect_unit_ = snapshot.redirect_unit;
}

} // namespace weir::child
