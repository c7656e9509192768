// An address is not a server (rule 60). A Service, a load balancer or a DNS name can begin to lead
// to another server while its open connections stay where they are. Pure.
//
// A *sighting* is the server that one connection has reached. An *endpoint* is what new connections
// to an address find. standing_of() compares the two, for pooled connections and pgweir's own
// alike.
#pragma once

#include <array>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "common/base/server_identity.h"

namespace weir {

struct Sighting {
  ServerId id = 0;            // 0: nothing is known
  std::uint64_t system = 0;   // 0: unknown
  std::uint32_t timeline = 0; // that it writes, or receives if the role may see that; 0: unknown
  bool in_recovery = false;
  bool operator==(const Sighting&) const = default;
};

struct ServerEndpoint {
  Sighting server;
  // The server has another address than this one, so the address can move without breaking a
  // connection. Only such an address is checked every address_check_period.
  bool forwarded = false;
  bool balances = false; // see SightingHistory
  bool operator==(const ServerEndpoint&) const = default;
};

// What an address is used for. With Any, the configuration does not say.
enum class Purpose : std::uint8_t { Any, Writer, Reader };

enum class Standing : std::uint8_t {
  Current,
  Left,      // the address leads elsewhere: close the connection when that costs its client nothing
  Superseded // it cannot commit, or its commits would be lost: close it now
};

// Of a connection that has reached `own`.
Standing standing_of(const Sighting& own, const ServerEndpoint& endpoint, Purpose purpose);

// `earlier`, if it is of the same server in the same role and `found` lacks the timeline, as it
// does for a role without the privileges. Otherwise `found`.
Sighting completed(const Sighting& found, const Sighting& earlier);

// Both are writable, and one may lack the other's commits.
bool has_other_history(const Sighting& a, const Sighting& b);

// Tells a load balancer from an address that has moved: only a balancer returns to a server after
// it has led to another. All zeros is a valid initial state.
class SightingHistory {
public:
  // An address counts as a balancer for this long after it has last returned to a server.
  static constexpr std::int64_t kMemoryMs = 30'000;

  void add(ServerId server, std::int64_t now_ms);
  bool balances(std::int64_t now_ms) const { return now_ms < balances_until_ms_; }

private:
  std::array<ServerId, 8> recent_{}; // distinct, the latest first
  std::int64_t balances_until_ms_ = 0;
};

// Managed services reject the functions for the timeline, and other databases all of them.
enum class SightingDetail : std::uint8_t { Full, RoleOnly, None };

// The most detail that the server at an address has not rejected. A privilege can be granted later,
// so a rejection counts only for a while; the server logs each one.
class SightingLimit {
public:
  static constexpr std::int64_t kMemoryMs = 300'000;

  SightingDetail detail(std::int64_t now_ms) const {
    return now_ms < expires_ms_ ? detail_ : SightingDetail::Full;
  }
  // Returns whether the operator should be told: this limit is lower than all earlier ones.
  bool on_rejected(std::int64_t now_ms);

private:
  SightingDetail detail_ = SightingDetail::Full;
  SightingDetail lowest_ = SightingDetail::Full;
  std::int64_t expires_ms_ = 0;
};

// What pgweir cannot do with that limit, for the log.
std::string_view consequence_of(SightingDetail limit);
// Extends kIdentityQuery by further columns. Empty for None.
std::string_view sighting_query(SightingDetail detail);
// The row of that query, with empty text for NULL, from a connection to `address` and `port`.
ServerEndpoint parse_sighting(std::span<const std::string_view> row, std::string_view address,
                              int port);

// Whether a server that reports `own_address` and `own_port` is behind a NAT or a forwarder.
bool is_forwarded(std::string_view address, int port, std::string_view own_address,
                  std::string_view own_port);

// For messages, as in "a primary on timeline 3".
std::string describe(const Sighting& server);

} // namespace weir
