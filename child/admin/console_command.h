// The commands of the admin console, from their text to what they ask for. Pure.
//
//   command  = "SHOW" words | "SELECT" word | "SET" setting | word anything        one, with or
//   without ";" behind it
//            | "ATTACH" "NODE" id | "RECOVER" "NODE" id | "DETACH" "NODE" id ["GRACEFULLY"] |
//            "SWITCHOVER" "TO" ["NODE"] id ["TIMEOUT" seconds ["S"]] |
//            "DRAIN" "NODE" id ["TIMEOUT" seconds ["S"]] |
//            "PROMOTE" "NODE" id ["FORCE"] | ("PAUSE" | "RESUME") "FAILOVER" |
//            "LIMIT" "STATEMENT" fingerprint "TO" (number | "NONE" | "DEFAULT") |
//            "CANCEL" "CLIENT" id | "CANCEL" "STATEMENT" fingerprint
//   setting  = "USER" name ["="|"TO"] limits | "DATABASE" name ["="|"TO"] limits | "POOL" name "."
//   name ["="|"TO"] limits
//            | word ("="|"TO") anything
//   limits   = "'" key=value ... "'", a quote in it doubled
//   name     = characters other than blanks and  " ' . = ;  | '"' anything, a quote in it doubled
//   '"'
//
// Words are taken in any case; names as they are written. There are no comments.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "common/base/result.h"
#include "common/config/effective.h"
#include "common/shmem/node_request.h"

namespace weir::admin {

enum class ConsoleShow : std::uint8_t {
#define SHOW(enumerator, ...) enumerator,
#include "child/admin/console_commands.def"
#undef SHOW
};

// What a SHOW needs to hear from all children; bits.
enum class Asked : std::uint32_t {
  Nothing = 0,
  Pools = 1,
  Clients = 2,
  Servers = 4,
  Sockets = Clients | Servers,
  Network = 8, // host names, peers and memory
  Counts = Pools | Network,
  Current = 16, // each child first applies the parent's latest configuration and PoolerState
  Activity = 32 // the clients that are not idle, with SocketFacts::activity
};
Asked asked_by(ConsoleShow show);
// One line a command, for SHOW HELP.
std::string console_help();

struct ConsoleCommand {
  // Empty: nothing but blanks and a semicolon. ShowParameter: one that clients ask for on their
  // own; VALUE is the answer. ShowPool: NAME is what clients ask for on any database, "pool_nodes"
  // and so on (command.h). Ignored: SET of a parameter of sessions, which a console has no use for.
  // Block: BEGIN, COMMIT, ROLLBACK; NAME is the tag.
  enum class Kind : std::uint8_t {
    Empty,
    Show,
    ShowPool,
    ShowParameter,
    SetLimits,
    ResetStatements,
    Ignored,
    Block,
    Node,
    Pooler
  };
  Kind kind = Kind::Empty;
  ConsoleShow show = ConsoleShow::Help;
  std::string name{}; // of the parameter, or the tag
  std::string value{};
  config::Section section = config::Section::Pools; // SetLimits: Databases, Users or Pools
  std::string database{};                           // of Databases and Pools
  std::string user{};                               // of Users and Pools
  std::string limits{}; // "key=value ...", known to be well-formed for that section

  shmem::NodeAction action = shmem::NodeAction::Attach; // Node
  std::int32_t node = -1;
  std::int32_t timeout = 0; // seconds, of SWITCHOVER, DRAIN or PAUSE; 0: not given
  bool is_forced = false;   // of SWITCHOVER

  // Pooler: `name` is the tag, `database` is empty for all, and SET has `parameter` and `value`.
  shmem::PoolerAction pooler = shmem::PoolerAction::None;
  std::string parameter{};
  std::int64_t client_id = 0;           // of KILL_CLIENT and CANCEL CLIENT
  shmem::StatementOverride statement{}; // of LIMIT STATEMENT and CANCEL STATEMENT
  std::string logged_text{}; // of a command that needs an administrator; the caller sets it

  bool needs_admin() const {
    return kind == Kind::SetLimits || kind == Kind::Node || kind == Kind::Pooler ||
           kind == Kind::ResetStatements || (kind == Kind::Show && show == ConsoleShow::Fds);
  }
};

// Any bytes. Fails (42601) for what is no command, (22023) for
// limits out of range or with a key that there is not, (42622) for a name that no server has.
Result<ConsoleCommand> parse_console(std::string_view text);

} // namespace weir::admin
