// Which server to follow, and how to get there. Pure.
#pragma once

#include <string>
#include <vector>

#include "common/base/error.h"
#include "tools/rejoin/history.h"
#include "tools/rejoin/options.h"

namespace weir::rejoin {

struct Address {
  std::string host;
  std::string port;
  std::string hostaddr = {};
  bool operator==(const Address&) const = default;
  std::string text() const { return (host.empty() ? hostaddr : host) + ":" + port; }
};

// What one of the listed servers has reported.
struct Peer {
  enum class State { Unreachable, Starting, LoginFailed, Proxy, Writable, Standby };
  Address address;
  State state = State::Unreachable;
  std::string error; // of the first three states
  std::string system_id;
  std::string instance; // the same under every name of a running server
  History history = History(1);
  std::uint64_t lsn = 0;  // flushed WAL
  int followers = 0;      // physical standbys that are connected to it
  bool receives = false;  // it has a connected WAL receiver
  bool read_only = false; // default_transaction_read_only, as after a switchover
  bool is_local = false;  // it is the server that is to rejoin
  bool is_chosen = false; // by --primary
  // pgweir's marks on a writable server (cluster/nodes/primary_mark.h)
  std::uint64_t chosen_up_to = 0;
  bool is_rejected = false;
  bool lacks_commits = false; // see cluster/failover/fork_check.h
  bool is_detached = false;
  // The timeline that pgweir asks this server to follow (cluster/nodes/rejoin_requests.h), or 0.
  std::uint64_t asked_to_follow = 0;

  bool is_marked() const { return chosen_up_to >= history.back().id && !is_rejected; }
};

// The server that is to rejoin.
struct LocalFacts {
  enum class Role { NoData, Primary, Standby };
  Role role = Role::NoData;
  std::string system_id; // empty if unknown
  History history = History(1);
  std::uint64_t chosen_up_to = 0; // as in Peer
  bool unattended = false;        // no operator has asked for this server to become a standby
  std::uint64_t checkpoint = 0;   // the position of the last one
};

struct Verdict {
  enum class Kind {
    Follow,       // `primary` is the server to follow
    IsPrimary,    // nothing shows that the local primary has been replaced
    Unconfirmed,  // a later timeline exists, but nothing shows that the cluster has chosen it
    NoAnswer,     // no other server of the cluster answers
    OtherCluster, // all servers that answer have another system identifier
    Refuse,       // the operator must decide, or wait
  };
  Kind kind = Kind::Refuse;
  std::size_t primary = 0; // index of a peer
  Error why;               // unless Follow
};

// `peers` lists each server once.
Verdict choose_primary(const LocalFacts& local, const std::vector<Peer>& peers);

// How the local WAL relates to the primary's.
enum class Divergence {
  None,      // all of it is in the primary's history
  NoCommits, // it goes on after the fork point, but commits nothing there
  Commits,   // it has commits after the fork point, or may have
  Unrelated, // the fork point is unknown
  Restored,  // it has left the primary's history without a promotion, as a restored backup does
  NoData,
};

inline constexpr const char* kRestoredReason =
    "this server's WAL does not match the primary's, as after the restore of a backup";

enum class Method { Follow, Rewind, BaseBackup };

struct MethodFacts {
  Divergence divergence = Divergence::None;
  bool primary_has_wal = true; // from the fork point, or from the end of the local WAL
  std::string rewind_obstacle; // empty if pg_rewind may work
  bool full_copy = false;
  Keep keep = Keep::IfUnique;
  bool has_unlogged_rows = false;
  bool has_own_slots = false; // logical ones that the primary lacks
  // Neither an operator nor a comparison of the WAL shows that this former primary is no restored
  // backup, with commits before the fork point.
  bool may_be_restored = false;
};

struct Plan {
  Method method = Method::Follow;
  bool keep = false;
  std::string reason; // for the method
  bool keep_wal = false;
  bool has_foreign_wal = false; // under the names of the primary's files, so it is not archived

  bool moves_data() const { return method != Method::Follow || keep; }
};

Plan choose_method(const MethodFacts& facts);

} // namespace weir::rejoin
