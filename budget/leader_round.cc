#include "budget/leader_round.h"

#include <algorithm>

namespace weir::budget {

void LeaderRound::run(Inputs inputs, std::function<void(const Proxies&)> on_read) {
  if (inputs.nodes.empty() || std::exchange(running_, true)) return;
  auto done = [this, inputs = std::move(inputs),
               on_read = std::move(on_read)](const etcd::RangeAnswer& answer) {
    running_ = false;
    if (!answer.ok()) return;
    etcd::Revision round = 0;
    const Proxies proxies = read(answer.found, round);
    on_read(proxies);
    etcd::Transaction transaction = changes(inputs, proxies);
    if (transaction.puts.empty() && transaction.deletes.empty()) return;
    transaction.compares.push_back({prefix_ + "round", etcd::Compare::What::Modified, round});
    transaction.puts.push_back({prefix_ + "round", "1", 0});
    running_ = true;
    store_.commit(std::move(transaction), kStoreLimit,
                  [this](const etcd::KvAnswer&) { running_ = false; });
  };
  store_.get(etcd::keys_under(prefix_), kStoreLimit, std::move(done));
}

Proxies LeaderRound::read(const std::vector<etcd::KeyValue>& keys, etcd::Revision& round) {
  Proxies proxies;
  std::map<std::string, etcd::Revision> granted_at;
  std::string unreadable;
  for (const etcd::KeyValue& one : keys) {
    const std::string name = one.key.substr(prefix_.size());
    const std::string id = name.substr(name.find('/') + 1);
    bool readable = true;
    if (name == "round") {
      round = one.modified;
    } else if (name.starts_with("report/")) {
      readable = (proxies[id].report = decode_report(one.value)).has_value();
    } else if (name.starts_with("grant/")) {
      auto grant = decode_grant(one.value);
      readable = grant.has_value();
      proxies[id].grant = std::move(grant).value_or(Grant());
      if (readable) granted_at[id] = one.modified;
    }
    if (!readable) unreadable = one.key;
  }
  for (const auto& [id, revision] : granted_at)
    proxies[id].applied = proxies[id].report && proxies[id].report->applied == revision;
  unreadable.empty()
      ? unreadable_.clear()
      : unreadable_.note("the value of " + unreadable + " in etcd is unreadable, and is ignored");
  return proxies;
}

etcd::Transaction LeaderRound::changes(const Inputs& inputs, const Proxies& proxies) const {
  // etcd takes 128 operations in a transaction. Any subset of a plan is safe.
  constexpr std::size_t kMostPuts = 110;
  constexpr std::size_t kMostDeletes = 10;
  etcd::Transaction transaction;
  for (const auto& [id, grant] : plan_grants(*inputs.config, proxies, inputs.nodes, inputs.turn)) {
    if (grant != proxies.at(id).grant && transaction.puts.size() < kMostPuts)
      transaction.puts.push_back({prefix_ + "grant/" + id, encode(grant), 0});
  }
  for (const auto& [id, proxy] : proxies) {
    const auto has_claim = [&name = id](const NodeState& node) {
      return node.claims.contains(name);
    };
    if (!proxy.report && proxy.grant != Grant() && std::ranges::none_of(inputs.nodes, has_claim) &&
        transaction.deletes.size() < kMostDeletes)
      transaction.deletes.push_back({prefix_ + "grant/" + id, {}});
  }
  return transaction;
}

} // namespace weir::budget
