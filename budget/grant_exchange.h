// A proxy's side of etcd: it publishes its report, reads its grant, and stands for leader.
//
//   PREFIX/report/ID   under the proxy's lease
//   PREFIX/grant/ID    written by the leader, and deleted when the proxy has left every server
//   PREFIX/leader      the leader's id, under its lease
//   PREFIX/round       compared and written with all grants, so that no two rounds overlap
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "budget/records.h"
#include "common/etcd/kv.h"
#include "common/etcd/lease.h"

namespace weir::budget {

inline constexpr Milliseconds kStoreLimit{1500};

// Logs a problem with etcd once, until it is cleared.
class StoreProblem {
public:
  void note(const std::string& problem);
  void clear() { logged_ = false; }

private:
  bool logged_ = false;
};

class GrantExchange {
public:
  // `on_grant` is called when grant() has changed.
  GrantExchange(etcd::Kv& store, std::string prefix, std::string proxy,
                std::function<void()> on_grant);

  // Call about ten times a second. `urgent`: clients wait. `may_lead`: this proxy sees a server.
  void update(const Report& report, bool urgent, bool may_lead);

  // Stands in until one has been read.
  void assume(Grant grant) { grant_ = std::move(grant); }
  // The last one that could be read.
  const Grant& grant() const { return grant_; }
  etcd::Revision revision() const { return revision_; }
  bool has_leader() const;
  bool leads() const { return has_leader() && leader_ == proxy_; }

private:
  void renew_lease();
  void send(const Report& report, bool urgent);
  void read_grant();
  void elect(bool may_lead);
  bool succeeded(const etcd::KvAnswer& answer);

  etcd::Kv& store_;
  std::string prefix_;
  std::string proxy_;
  std::function<void()> on_grant_;
  etcd::Lease lease_;
  Grant grant_;
  etcd::Revision revision_ = 0;
  std::optional<Report> sent_;
  std::string leader_;
  Monotonic leader_seen_{};
  Monotonic sent_at_{};
  Monotonic elected_at_{};
  bool sending_ = false;
  bool reading_ = false;
  bool electing_ = false;
  StoreProblem unreachable_;
  StoreProblem unreadable_;
};

} // namespace weir::budget
