// What is known of a (database, user) pair from the servers: what the primary
// reports at login, and the defaults that routing needs. Learnt at the first login, or of a
// sibling (login_cache.h), and refreshed by each new login to a server; later sessions log in
// without a pooled connection.
#pragma once

#include <boost/smart_ptr/intrusive_ptr.hpp>
#include <boost/smart_ptr/intrusive_ref_counter.hpp>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "child/state/database_target.h"
#include "child/state/time_limits.h"
#include "common/auth/backend_auth.h"
#include "common/config/route.h"

namespace weir::child {

using ParameterList = std::vector<std::pair<std::string, std::string>>;

// A reported parameter that can change, although no session can set it.
inline bool describes_server(std::string_view name) {
  return name == "in_hot_standby" || name == "server_version";
}

// The part of a LoginInfo that children send to each other; see session_snapshot.cc.
struct PairFacts {
  bool from_primary = false;
  ParameterList parameters; // ParameterStatus of a fresh connection, in the server's order

  // Asked once, after the first login.
  bool defaults_known = false;
  std::vector<std::string> search_path; // "$user" replaced
  bool serializable_default = true;     // default_transaction_isolation is SERIALIZABLE
  bool unusual_isolation = true;        // default_transaction_* are not READ COMMITTED, READ WRITE
  bool repeatable_default = false;      // default_transaction_isolation is REPEATABLE READ
  bool read_only_default = false;       // default_transaction_read_only is on
  TimeoutDefaults timeouts;
  bool has_login_trigger = false; // the database has an event trigger on login
  // (login_defaults.h) All that was learnt holds as of so many changes of logins.
  std::uint64_t checked_change = 0;
  std::string fingerprint; // as the primary told it then; empty: it is not known
  bool operator==(const PairFacts&) const = default;
};

struct BackendGroup;
class ServerGroup;

struct LoginInfo : PairFacts,
                   boost::intrusive_ref_counter<LoginInfo, boost::thread_unsafe_counter> {
  DatabaseTarget target;
  Monotonic shared_at{};             // see LoginCache::share()
  Monotonic used_at{};               // see LoginCache::expire()
  Monotonic verified_at{};           // see LoginCache::load_reported()
  std::vector<BackendGroup*> groups; // the cache's, by node, as far as they were asked for
  config::RoutePtr route;
  TimeLimits limits;                          // of the route
  std::shared_ptr<const ServerGroup> servers; // the last to which the route has led
  // What the server makes of startup parameters that clients sent, by their encoded list: the
  // values it then reports.
  std::map<std::string, ParameterList> startup_sets;
  Monotonic defaults_asked_at{};   // when a login has begun to ask for the defaults
  bool check_again = false;        // a standby has told another one
  std::uint64_t oldest_change = 0; // connections that were opened before it have other defaults

  std::uint64_t checked_role_settings = 0; // ServerStatus::role_settings_changes at the last check
  bool fingerprint_unreadable = false;     // so new connections do not ask for it

  // The server has refused the query for the defaults. Logins then go on without them.
  bool defaults_unreadable = false;
  bool refresh_is_due = false; // see DefaultsRefresh
  // Only a refresh that has left the entry in doubt delays the next one.
  static constexpr std::chrono::seconds kRefreshPause{5};
  Monotonic no_refresh_before{};

  // Any new server connection supplies these.
  bool has_parameters() const { return !parameters.empty(); }
  // A client can log in without a server connection.
  bool ready() const { return has_parameters() && defaults_known; }
};

// Keeps an entry of LoginCache from expiring.
using LoginInfoPtr = boost::intrusive_ptr<LoginInfo>;

inline constexpr std::size_t kMaxStartupSets = 256;

} // namespace weir::child
