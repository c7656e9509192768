// Keeps all proxies within one server's budget, whatever etcd and the leader do.
//
// Each proxy has a session on the server whose application_name announces how many slots it
// claims. It announces a higher number first, then reads pg_stat_activity, and uses the slots only
// if all claims fit. Of two proxies that race, at least one sees the other. A claim is valid for
// kClaimLeaseMs after each such look, and the others respect it that long after its session ends.
// After that it shrinks to the connections that the proxy may have left on the server.
// Pure. Times are monotonic milliseconds.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "budget/grant_plan.h"
#include "common/ledger/ledger.h"
#include "common/ledger/other_clients.h"

namespace weir::budget {

inline constexpr std::int64_t kClaimLeaseMs = 1500;

// The service connections of one proxy on one server.
struct ServiceNeed {
  std::int32_t most = 0;
  std::int32_t standing = 0; // open whenever the proxy is busy
  std::int32_t burst = 0;    // max_service_connections
  bool operator==(const ServiceNeed&) const = default;
};

struct Presence {
  std::string proxy;
  std::int32_t slots = 0; // claimed
  std::int32_t open = 0;  // of those, in use
  ServiceNeed service{};
  std::string address{}; // as the server sees it; not announced
  bool operator==(const Presence&) const = default;
};
std::string application_name(const Presence& presence);
std::optional<Presence> parse_presence(std::string_view name);

// The slots that the pools leave to the service connections of `proxies`, of which `open` exist:
// the standing ones, and the bursts of two proxies. If those run short, the number grows, so that a
// new proxy can still log in.
std::int32_t service_slots(std::span<const Presence> proxies, std::int32_t open);

// A row of pg_stat_activity.
struct ServerSession {
  std::string address;
  std::int64_t statement_age_ms = 0;    // since its last statement began, or since the login
  std::int64_t transaction_age_ms = -1; // -1: it has none, or it is a service connection
};

struct ServerSight {
  std::int32_t slots = 0;   // max_connections, less the reserved ones
  std::int32_t clients = 0; // all connections but pgweir's service connections
  std::vector<Presence> proxies;
  std::vector<ServerSession> sessions{}; // only while SlotClaim::needs_sessions()
  std::int32_t service = 0;              // the connections that `clients` leaves out
};

class SlotClaim {
public:
  explicit SlotClaim(std::string proxy) : own_{std::move(proxy)} {}

  // The leader's grant. A lower one applies at once.
  void set_target(std::int32_t slots);
  ledger::NodeGrant grant() const { return {honored_, valid_until_ms_}; }
  // For the next look. Read `held` from the ledger after it has got grant().
  const Presence& announce(std::int32_t held, ServiceNeed need);
  bool needs_sessions() const;
  // The result of that look. `cap` is connection_budget.
  void saw(const ServerSight& sight, std::int64_t sent_ms, std::int64_t now_ms, std::int32_t cap);
  // The session has ended.
  void lost() { continuous_ = false; }

  // Nothing is waiting to be claimed or given up, so looks can be rare.
  bool is_settled(std::int32_t held) const;
  // For the leader. Nothing unless the server has been watched for long enough to know all claims.
  std::optional<NodeState> state(int node, std::int64_t now_ms) const;
  std::int32_t other_clients() const { return others_.peak(); }
  // For the operator of a proxy that gets no slot: what has them, by the last look.
  std::string shortage() const;

  struct Seen {
    Presence presence;
    std::int64_t gone_ms = 0; // when its session was first missed; 0: it is there
  };
  // For an upgrade. A claim that begins anew is usable only after kClaimLeaseMs of watching.
  struct Saved {
    std::int32_t honored = 0;
    std::int32_t room = 0;
    std::int32_t budget = 0;
    std::int64_t valid_until_ms = 0;
    std::int64_t watched_since_ms = 0;
    std::vector<Seen> proxies;
  };
  Saved saved() const;
  void restore(const Saved& saved);

private:
  void note_proxies(const ServerSight& sight, std::int64_t now_ms);
  void update_departed(const ServerSight& sight, std::int64_t sent_ms, std::int64_t now_ms);

  Presence own_; // as last announced
  std::int32_t target_ = 0;
  std::int32_t honored_ = 0;
  std::int32_t room_ = 0; // the budget, less the others' claims
  std::int32_t budget_ = 0;
  std::int32_t server_slots_ = 0;
  std::int32_t service_slots_ = 0;
  std::int64_t valid_until_ms_ = 0;
  std::int64_t watched_since_ms_ = 0;
  bool continuous_ = false; // the others have seen `honored_` all the time
  std::map<std::string, Seen> proxies_;
  ledger::OtherClients others_;
};

} // namespace weir::budget
