// Owns the node that is assigned to a session's reads, and chooses the node for each of them.
#pragma once

#include "child/session/core/session_core.h"
#include "child/session/routing/read_placer.h"
#include "lb/reader.h"
#include "lb/redirect.h"

namespace weir::child {

class ReadBalancer {
public:
  ReadBalancer(const SessionCore& core, const CausalReads& causal)
      : core_(core), client_(core.client), causal_(causal), placer_(core, causal) {}

  struct Choice : lb::Placement { // its node is -1 if that is the primary and there is none
    int drawn = -1;               // by the weights
    bool avoids_lag = false;      // a better node has not caught up
  };
  // The primary if no other node qualifies.
  Choice choose(bool standby_only);
  // The same for a node that a hint names.
  Choice choose_named(int node, bool standby_only) const;
  ReadPlacer& placer() { return placer_; }
  // Every node that the target may lead to, for SHOW ROUTE. `current`: where the session is.
  std::vector<int> candidates(const lb::Target& target, int current,
                              const lb::NodeSet& behind) const;
  lb::Redirect redirect() const;
  bool has_standby() const;
  // Where the standby route may start the batch, apart from causal reads.
  lb::NodeSet usable_standbys() const;
  // The latest choice, or -1.
  int node() const { return node_; }
  // The choice that the next read will probably keep, or -1.
  int kept_node() const { return client_.config().statement_level_load_balance ? -1 : node_; }
  void forget(int node) {
    if (node_ == node) node_ = -1;
  }
  void on_config_changed() {
    if (redirect_ && *redirect_ != redirect()) node_ = -1;
    redirect_.reset();
  }
  // `grown`: a node has become usable, and gets its share of the existing sessions.
  void on_nodes_changed(bool grown);

  // Measures the time to the first reply, for least_latency. The loop's clock is too coarse.
  void on_sent(bool read) {
    sent_at_ = read && client_.policy().algorithm() == lb::Algorithm::LeastLatency ? monotonic_now()
                                                                                   : Monotonic{};
  }
  void on_reply(int node) {
    if (sent_at_ == Monotonic{}) return;
    client_.services.rows.note_latency(node,
                                       monotonic_microseconds(monotonic_now()) -
                                           monotonic_microseconds(std::exchange(sent_at_, {})));
  }

  void save(SessionSnapshot& snapshot) const;
  void restore(const SessionSnapshot& snapshot, Monotonic active_at);

private:
  lb::NodeSet avoided() const;
  bool must_draw_again() const;
  int assign(const lb::ReaderInputs& inputs) const;
  lb::NodeSet crowded() const;
  int own_node(const lb::ReaderInputs& inputs) const;
  Choice place(const lb::ReaderInputs& inputs, const lb::Reader& reader) const;
  lb::ReaderInputs inputs(bool standby_only) const;

  const SessionCore& core_;
  const ClientContext& client_;
  const CausalReads& causal_;
  ReadPlacer placer_;
  int node_ = -1;
  std::uint32_t choices_ = 0; // since node_ was drawn
  Monotonic chosen_at_{};
  Monotonic sent_at_{};
  std::optional<lb::Redirect> redirect_; // looked up at the first read
  double redirect_unit_ = -1;            // the random number for the redirect's ratio
};

} // namespace weir::child
