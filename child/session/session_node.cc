// The node of an exchange, and nodes that come and go: see client_session.h.
#include <fmt/format.h>

#include <algorithm>
#include <memory>

#include "child/session/client_session.h"
#include "common/base/sqlstate.h"
#include "common/config/config.h"
#include "lb/reader.h"

namespace weir::child {

// Nodes that take no connections of this session's database and user; those that it is connected to
// count as good.
lb::NodeSet ClientSession::avoided() const {
  lb::NodeSet nodes;
  for (std::size_t id = 0; info_ != nullptr && id < info_->groups.size(); ++id) {
    if (info_->groups[id] != nullptr && info_->groups[id]->refuses()) nodes.set(id);
  }
  if (nodes.any()) {
    for (const auto& backend : set_) nodes.reset(static_cast<std::size_t>(backend->node()));
  }
  for (const Abandoned& one : abandoned_) nodes.set(static_cast<std::size_t>(one.backend->node()));
  // reads need not wait
  if (services_.cluster.nodes().held && services_.cluster.nodes().primary >= 0)
    nodes.set(static_cast<std::size_t>(services_.cluster.nodes().primary));
  return nodes;
}

lb::ReaderInputs ClientSession::reader_inputs(lb::Candidates candidates) {
  return {.view = services_.cluster.nodes(),
          .policy = services_.runtime.policy(),
          .candidates = candidates,
          .excluded = excluded_ | avoided(),
          .delays = services_.cluster.delays(),
          .now = monotonic_milliseconds(services_.runtime.loop().now())};
}

int ClientSession::pick_reader(bool standby_only) {
  const lb::Policy& policy = services_.runtime.policy();
  // A node that is back gets its share of old sessions too.
  if (block_node_ < 0 && reader_since_ <= services_.cluster.nodes_grown_at()) reader_node_ = -1;
  if (!redirect_)
    redirect_ = policy.redirect(identity_.application_name, identity_.database, identity_.user);
  if (redirect_unit_ < 0 || config().statement_level_load_balance)
    redirect_unit_ = services_.runtime.random().unit();
  lb::ReaderInputs inputs =
      reader_inputs(standby_only ? lb::Candidates::Standbys : lb::Candidates::Readable);
  inputs.kept = config().statement_level_load_balance ? -1 : reader_node_;
  inputs.redirect = *redirect_;
  inputs.loads = services_.cluster.loads();
  inputs.redirect_unit = redirect_unit_;
  inputs.random_unit = services_.runtime.random().unit();
  // Where the primary is in doubt, who has no connection to it waits; a standby says at once that
  // it has none to give.
  const int primary = services_.cluster.nodes().primary;
  if (primary >= 0 && !services_.cluster.node_accepts(primary) &&
      (lb::eligible(services_.cluster.nodes(), lb::Candidates::Standbys) & ~inputs.excluded)
          .any()) {
    inputs.excluded.set(static_cast<std::size_t>(primary));
  }
  const lb::Reader reader = lb::choose_reader(inputs);
  if (reader.drawn >= 0 && !standby_only && excluded_.none() && !services_.cluster.nodes().held) {
    reader_node_ = reader.drawn;
    reader_since_ = services_.runtime.loop().now();
  }
  return reader.node >= 0 ? reader.node : services_.cluster.nodes().primary;
}

int ClientSession::choose_node(const lb::Target& target) {
  const shmem::NodeView& nodes = services_.cluster.nodes();
  if (target.aside) return choose_aside(target);
  switch (target.scope) {
  case lb::Scope::SameNode:
    if (block_node_ >= 0) return block_node_;
    return active_ != nullptr ? active_->node() : nodes.primary;
  case lb::Scope::AnyReadable:
    return batch_.primary_only ? nodes.primary : pick_reader(target.prefer_standby);
  case lb::Scope::Node:
    return !batch_.primary_only &&
                   lb::may_read(reader_inputs(lb::Candidates::Readable), target.node)
               ? target.node
               : nodes.primary;
  case lb::Scope::Primary:
  case lb::Scope::Local: return nodes.primary;
  }
  return nodes.primary;
}

Backend* ClientSession::backend_at(int node) {
  for (auto& backend : set_) {
    if (backend->node() == node) return backend.get();
  }
  return nullptr;
}

// What is connected to a node's old address goes as soon as no transaction is open there, as if the
// server had ended it. False: the session has ended, since something was there that cannot be set
// up again.
bool ClientSession::leave_moved_nodes() {
  const auto leaves = [this](const std::unique_ptr<Backend>& backend) {
    const bool idle = backend.get() != active_ || (tracker_.idle() && !tracker_.unsynced());
    return backend->has_moved() && backend->alive() && idle && backend->node() != block_node_ &&
           !is_abandoned(*backend);
  };
  for (auto it = std::find_if(set_.begin(), set_.end(), leaves); it != set_.end();
       it = std::find_if(set_.begin(), set_.end(), leaves)) {
    (*it)->give_up(make_error(sqlstate::kConnectionFailure,
                              fmt::format("node {} has another address now", (*it)->node())));
    if (state_ == ClientState::Closing) return false;
  }
  return true;
}

// It can be written to, and another is the primary. Nothing must be committed there any more: it
// would be lost.
bool ClientSession::is_demoted(const Backend& backend) const {
  const shmem::NodeView& nodes = services_.cluster.nodes();
  return nodes.primary >= 0 && backend.node() != nodes.primary &&
         !backend.parameters.standby().value_or(true) && services_.cluster.knows_roles();
}

bool ClientSession::works_on_primary() const {
  const shmem::NodeView& nodes = services_.cluster.nodes();
  if (identity_.is_replication()) return false; // its stream has no end
  return std::any_of(set_.begin(), set_.end(), [&](const auto& backend) {
    const bool busy = backend.get() == active_ && (!tracker_.idle() || tracker_.unsynced() ||
                                                   tracker_.skipping() || stream_left_ > 0);
    const bool primary = nodes.primary >= 0
                             ? backend->node() == nodes.primary
                             : nodes.nodes[static_cast<std::size_t>(backend->node())].fenced;
    return primary && (backend->status != 'I' || busy || preparing(*backend));
  });
}

void ClientSession::nodes_changed(bool grown) {
  if (state_ == ClientState::Closing) return;
  // drawn again: a node that is back gets its share of old sessions too
  if (grown && block_node_ < 0) reader_node_ = -1;
  if (set_.empty()) return;
  const shmem::NodeView& nodes = services_.cluster.nodes();
  for (auto& backend : set_) {
    // A frozen or cut off server never says that it is gone.
    const bool frozen = backend->node() < nodes.count &&
                        nodes.nodes[static_cast<std::size_t>(backend->node())].frozen;
    if ((!frozen && !is_demoted(*backend)) || !backend->alive()) continue;
    backend->give_up(make_error(sqlstate::kConnectionFailure,
                                fmt::format("node {} {} any more", backend->node(),
                                            frozen ? "does not answer" : "is not the primary")));
    // The set has changed, and its order: once more, when this turn is over.
    services_.runtime.loop().defer([this, alive = std::weak_ptr<char>(alive_)] {
      if (!alive.expired()) nodes_changed(false);
    });
    return;
  }
  if (internal_ != nullptr || acquiring_ || !leave_moved_nodes()) return;
  if (reader_node_ >= 0 && !lb::eligible_node(nodes, reader_node_)) reader_node_ = -1;
  // a node that is back gets its share
  if (reader_node_ >= 0 && backend_at(reader_node_) == nullptr) reader_node_ = -1;
  for (std::size_t i = 0; i < set_.size();) {
    Backend& backend = *set_[i];
    const bool idle = &backend != active_ || (tracker_.idle() && !tracker_.unsynced());
    const bool usable = backend.node() < nodes.count &&
                        nodes.nodes[static_cast<std::size_t>(backend.node())].keeps_connections();
    const bool primary = backend.node() == nodes.primary;
    if (!usable && idle && !is_abandoned(backend) && !primary && block_node_ != backend.node() &&
        nodes.primary >= 0 && !primary_backend(backend)) {
      remove_backend(backend);
    } else {
      ++i;
    }
  }
}

} // namespace weir::child
