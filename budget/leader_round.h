// The leader's side of etcd: reads all reports and grants, and writes the grants that change. It
// keeps no state of its own, so a new leader continues from etcd and pg_stat_activity.
#pragma once

#include <functional>

#include "budget/grant_exchange.h"
#include "budget/grant_plan.h"

namespace weir::budget {

class LeaderRound {
public:
  struct Inputs {
    std::shared_ptr<const config::Config> config;
    std::vector<NodeState> nodes;
    std::uint64_t turn = 0;
  };

  LeaderRound(etcd::Kv& store, std::string prefix) : store_(store), prefix_(std::move(prefix)) {}

  // Does nothing while a round runs. `on_read` gets the state that the round has found.
  void run(Inputs inputs, std::function<void(const Proxies&)> on_read);

private:
  Proxies read(const std::vector<etcd::KeyValue>& keys, etcd::Revision& round);
  etcd::Transaction changes(const Inputs& inputs, const Proxies& proxies) const;

  etcd::Kv& store_;
  std::string prefix_;
  bool running_ = false;
  StoreProblem unreadable_;
};

} // namespace weir::budget
