#include "child/session/routing/read_placer.h"

#include <boost/container/static_vector.hpp>

namespace weir::child {
namespace {

using StandbyOptions = boost::container::static_vector<lb::StandbyOption, shmem::kMaxNodes>;

// Otherwise one wait lets the session read on the standby until it writes again.
bool next_read_waits_too(lb::Lack lack, const lb::Visibility& wanted) {
  return lack == lb::Lack::Barrier || (lack == lb::Lack::Write && wanted.written_by_others);
}

} // namespace

std::int64_t ReadPlacer::usual_time() const {
  return client_.services.cluster.load().usual_times().find(core_.attempt.read_key(),
                                                            client_.now_us());
}

std::int64_t ReadPlacer::cost_of(int node) const {
  if (node < 0) return 0;
  return client_.services.cluster.load().node(node).cost(usual_time(), client_.now_us());
}

lb::Placement ReadPlacer::place(int assigned, const lb::NodeSet& standbys) const {
  StandbyOptions options;
  for (int id = 0; id < client_.nodes().count; ++id) {
    const auto index = static_cast<std::size_t>(id);
    if (!standbys[index]) continue;
    options.push_back(core_.attempt.behind()[index]
                          ? causal_.lagging_option(id, core_.attempt.wanted())
                          : lb::StandbyOption{id});
  }
  return decide(assigned, core_.attempt.wanted(), {options.data(), options.size()});
}

lb::Placement ReadPlacer::decide(int assigned, const lb::Visibility& wanted,
                                 std::span<const lb::StandbyOption> standbys) const {
  constexpr std::int64_t kMicroseconds = 1000; // in a millisecond
  StandbyOptions options(standbys.begin(), standbys.end());
  for (lb::StandbyOption& one : options) one.cost = cost_of(one.node);
  const bool buys_one_read = std::ranges::all_of(
      options, [&](auto& one) { return next_read_waits_too(one.lack, wanted); });
  const std::int64_t arrived_at_us = core_.attempt.arrived_at_us();
  const std::int64_t patience_us =
      assigned == client_.nodes().primary ? primary_patience_us_ : patience_us_;
  const lb::ReadRequest read{
      .assigned = assigned,
      .previous = wanted.read_node,
      .usual_time = usual_time(),
      .waited =
          arrived_at_us != 0 ? std::max<std::int64_t>(client_.now_us() - arrived_at_us, 0) : 0,
      .patience = buys_one_read ? 0 : patience_us,
      .timeout = client_.config().causal_reads_timeout * kMicroseconds,
      .strict = causal_.mode() == config::CausalMode::Strict,
      .in_transaction = core_.transaction.on_standby()};
  const int node = client_.nodes().primary;
  const lb::PrimaryOption primary{.node = node,
                                  .cost = cost_of(node),
                                  .has_weight = node >= 0 && client_.node(node).weight > 0,
                                  .is_silent = causal_.primary_is_silent(wanted),
                                  .return_wait = causal_.return_wait(wanted)};
  return lb::place_read(read, primary, {options.data(), options.size()});
}

// A read gives up on a write that turns out to be late, so SHOW ROUTE promises nothing for those.
lb::NodeSet ReadPlacer::out_of_reach(const lb::Visibility& wanted) const {
  lb::NodeSet nodes = causal_.behind(wanted);
  const lb::NodeSet lacks_write =
      causal_.behind({.written_at_us = wanted.written_at_us, .lsn = wanted.lsn});
  for (int id = 0; id < client_.nodes().count; ++id) {
    const auto index = static_cast<std::size_t>(id);
    if (!nodes[index] || lacks_write[index]) continue;
    const lb::StandbyOption standby = causal_.lagging_option(id, wanted);
    nodes[index] = !decide(id, wanted, {&standby, 1}).waits();
  }
  return nodes;
}

// A session that avoids the primary does so because of its later reads.
lb::Lack ReadPlacer::lack_on(int node) const {
  return node == client_.nodes().primary
             ? lb::Lack::EarlierRead
             : causal_.lagging_option(node, core_.attempt.wanted()).lack;
}

void ReadPlacer::on_rejected(const lb::StandbyOption& standby) {
  const int previous = core_.attempt.wanted().read_node;
  const int node = previous >= 0 && previous != standby.node ? previous : client_.nodes().primary;
  if (node >= 0) on_detour(standby.lack, standby.node, node);
}

void ReadPlacer::on_detour(lb::Lack lack, int assigned, int node) {
  const lb::Visibility& wanted = core_.attempt.wanted();
  client_.services.rows.counts(assigned).count(shmem::Diversion::Lag);
  detour_node_ = node;
  if (next_read_waits_too(lack, wanted)) return;
  const bool is_trapped = lack == lb::Lack::EarlierRead && node == wanted.read_node;
  const std::int64_t pause_us = client_.now_us() - wanted.read_at_us;
  (assigned == client_.nodes().primary ? primary_patience_us_ : patience_us_) +=
      lb::added_patience({.usual_time = usual_time(),
                          .cost = cost_of(node),
                          .assigned_cost = cost_of(assigned),
                          .pause = is_trapped ? pause_us : 0,
                          .has_weight = client_.node(node).weight > 0});
}

} // namespace weir::child
