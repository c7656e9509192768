#include "child/session/read_balancer.h"

#include "child/routing/show_route.h"
#include "lb/choose.h"
#include <cmath>
#include <set>

namespace weir::child {
namespace {

// The nodes of which a redirected read that was not drawn yet may use one: of both outcomes of the
// redirect's ratio.
std::vector<int> redirected_nodes(const lb::Redirect& redirect, const shmem::NodeView& view,
                                  const lb::NodeSet& allowed) {
  lb::NodeSet nodes;
  const auto add = [&](double unit) {
    const lb::RedirectChoice choice = lb::apply_redirect(redirect, unit, view.primary, allowed);
    lb::NodeSet some;
    for (std::size_t id = 0; id < choice.nodes.size(); ++id) {
      if (choice.nodes.test(id) && view.nodes[id].weight > 0) some.set(id);
    }
    const int only = choice.node >= 0 ? choice.node : some.none() ? view.primary : -1;
    if (only >= 0) some = lb::NodeSet{}.set(static_cast<std::size_t>(only));
    nodes |= some;
  };
  if (redirect.ratio > 0) add(0);
  if (redirect.ratio < 1) add(std::nextafter(1.0, 0.0));
  std::vector<int> list;
  for (std::size_t id = 0; id < nodes.size(); ++id) {
    if (nodes.test(id)) list.push_back(static_cast<int>(id));
  }
  return list;
}

} // namespace

// Nodes where a read would have to wait, or that refuse logins of this database and user.
lb::NodeSet ReadBalancer::avoided() const {
  lb::NodeSet nodes;
  const auto& groups = client_.login->groups;
  for (std::size_t id = 0; id < groups.size(); ++id) {
    if (groups[id] != nullptr && groups[id]->refuses()) nodes.set(id);
  }
  for (const auto& backend : connections_.all())
    nodes.set(static_cast<std::size_t>(backend->node()), connections_.is_busy(*backend));
  if (client_.nodes().held && client_.nodes().primary >= 0)
    nodes.set(static_cast<std::size_t>(client_.nodes().primary));
  return nodes;
}

[[gnu::always_inline]] inline lb::ReaderInputs ReadBalancer::inputs(bool standby_only) const {
  return {.view = client_.nodes(),
          .policy = client_.policy(),
          .candidates = standby_only ? lb::Candidates::Standbys : lb::Candidates::Readable,
          .excluded = attempt_.excluded() | avoided(),
          .delays = client_.services.cluster.delays(),
          .now = monotonic_milliseconds(client_.now())};
}

bool ReadBalancer::may_read(int node, bool standby_only) const {
  return lb::may_read(inputs(standby_only), node) &&
         !attempt_.behind().test(static_cast<std::size_t>(node));
}

lb::Redirect ReadBalancer::redirect() const {
  const ClientIdentity& identity = client_.identity;
  return client_.policy().redirect(identity.application_name, identity.database, identity.user);
}

bool ReadBalancer::has_standby() const {
  return !client_.direct &&
         lb::choose(client_.nodes(),
                    lb::eligible(client_.nodes(), lb::Candidates::Standbys) & ~avoided(), 0.5) >= 0;
}

// Sessions on a node without a queue would get more than its share of the reads. With monotonic
// reads a change of node needs a sample, so they draw after equal numbers of reads, not after each.
bool ReadBalancer::must_draw_again() const {
  constexpr std::uint32_t kReadsPerDraw = 128;
  const Cluster& cluster = client_.services.cluster;
  if (chosen_at_ <= cluster.nodes_grown_at()) return true;
  if (chosen_at_ > cluster.read_queued_at()) return false;
  const bool move_needs_sample =
      is_one_of(client_.causal_mode(), config::CausalMode::Session, config::CausalMode::Global) &&
      !cluster.positions().unavailable();
  return !move_needs_sample || choices_ >= kReadsPerDraw;
}

ReadBalancer::Choice ReadBalancer::choose(bool standby_only, bool may_draw) {
  Cluster& cluster = client_.services.cluster;
  Random& random = client_.services.runtime.random();
  const shmem::NodeView& nodes = cluster.nodes();
  const bool has_drawn = attempt_.drawn() >= 0;
  if (!has_drawn && transaction_.node() < 0 && must_draw_again()) node_ = -1;
  if (!redirect_) redirect_ = redirect();
  if (redirect_unit_ < 0 || may_draw) redirect_unit_ = random.unit();
  lb::ReaderInputs inputs = this->inputs(standby_only);
  inputs.kept = has_drawn ? attempt_.drawn() : may_draw ? -1 : node_;
  inputs.redirect = *redirect_;
  inputs.loads = cluster.loads();
  inputs.redirect_unit = redirect_unit_;
  inputs.random_unit = random.unit();
  // A request for a suspected primary would wait, while a standby answers at once.
  if (nodes.primary >= 0 && !cluster.node_accepts(nodes.primary) &&
      (lb::eligible(nodes, lb::Candidates::Standbys) & ~inputs.excluded).any())
    inputs.excluded.set(static_cast<std::size_t>(nodes.primary));
  const lb::Reader reader = lb::choose_reader(inputs);
  if (reader.drawn >= 0 && !standby_only && attempt_.excluded().none() && !nodes.held) {
    choices_ = node_ < 0 ? 1 : choices_ + 1;
    if (node_ < 0 || reader.drawn != node_) chosen_at_ = client_.now();
    node_ = reader.drawn;
  }
  Choice choice{.node = reader.node, .drawn = reader.drawn};
  if (choice.node >= 0 && attempt_.behind().test(static_cast<std::size_t>(choice.node)))
    avoid_lagging(inputs, choice);
  if (choice.node < 0) choice.node = nodes.primary;
  return choice;
}

// The session keeps its node and returns to it when that has caught up.
void ReadBalancer::avoid_lagging(const lb::ReaderInputs& inputs, Choice& choice) const {
  const shmem::NodeView& nodes = client_.nodes();
  choice.behind.set(static_cast<std::size_t>(choice.node));
  lb::ReaderInputs others = inputs;
  others.excluded |= attempt_.behind();
  others.candidates = lb::Candidates::Standbys;
  choice.node = lb::choose_reader(others).node;
  if (choice.node >= 0 && choice.node != nodes.primary) return;
  for (int id = 0; id < nodes.count; ++id) {
    const auto index = static_cast<std::size_t>(id);
    if (attempt_.behind().test(index) && nodes.at(id).weight > 0 && lb::may_read(inputs, id))
      choice.behind.set(index);
  }
}

std::vector<int> ReadBalancer::candidates(const lb::Target& target, int current,
                                          const lb::NodeSet& behind) const {
  if (client_.direct) return {shmem::kDirectNode};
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
  if (grown && transaction_.node() < 0) node_ = -1;
  if (node_ < 0 || connections_.empty() || connections_.acquiring()) return;
  if (!lb::eligible_node(client_.nodes(), node_) || connections_.at(node_) == nullptr) node_ = -1;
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
