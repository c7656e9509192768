// Online recovery of a standby: what is run where, in which order, and when it is over. Pure;
// recovery.h has the hands.
//
// The scripts are Pgpool-II's: the extension pgpool_recovery runs them on the primary's machine,
// from its data directory. Where the primary does not have it, pgweir runs them here.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "common/base/enum_text.h"
#include "common/config/config.h"
#include "common/shmem/observations.h"
#include "common/shmem/views/node_view.h"

namespace weir::cluster {

// Asking: what the primary offers. Waiting: the new standby shall stream.
enum class RecoveryState : std::uint8_t {
  Idle,
  Asking,
  FirstStage,
  SecondStage,
  Starting,
  Waiting
};
BOOST_DESCRIBE_ENUM(RecoveryState, Idle, Asking, FirstStage, SecondStage, Starting, Waiting)

struct RecoveryPlace {
  int id = -1;
  std::string host; // as scripts get it: localhost for a socket directory
  std::int64_t port = 0;
  std::string folder;
};

struct RecoveryOrder {
  RecoveryPlace primary;
  RecoveryPlace target;
  std::string first_stage;  // script
  std::string second_stage; // empty: none
};

// Why NODE cannot be recovered now, in words for who asks; empty: it can.
std::string recovery_obstacle(const config::Config& config, const shmem::NodeView& view, int node);
RecoveryOrder recovery_order(const config::Config& config, const shmem::NodeView& view, int node);

// The functions of the extension as a server has them: with 3 to 7 arguments, by its version. 0: it
// has none.
struct RecoveryExtension {
  std::string schema; // quoted, if need be
  int arguments = 0;
};
// Its answer has one row of schema and arguments for each, or none. Only functions in C count:
// nobody but a superuser can make them.
inline constexpr const char* kExtensionQuestion =
    "SELECT pg_catalog.quote_ident(n.nspname), p.pronargs FROM pg_catalog.pg_proc p JOIN pg_catalog.pg_namespace n ON n.oid = p.pronamespace "
    "JOIN pg_catalog.pg_language l ON l.oid = p.prolang WHERE p.proname = 'pgpool_recovery' AND l.lanname = 'c' ORDER BY p.pronargs DESC LIMIT 1";

std::string stage_statement(const RecoveryExtension& extension, const std::string& script,
                            const RecoveryOrder& order);
std::string start_statement(const RecoveryExtension& extension, const RecoveryOrder& order);
// The same for the shell. SCRIPT: a path.
std::string stage_command(const std::string& script, const RecoveryOrder& order);
std::string start_command(const std::string& script, const RecoveryOrder& order);

// What comes when STATE has ended well.
RecoveryState next_state(RecoveryState state, const RecoveryOrder& order);
// For SHOW POOL_NODES and the log.
std::string recovery_text(RecoveryState state, const RecoveryOrder& order);

// No value while the recovery goes on; then why it has failed, or an empty text after a success.
// VIEW and SEEN (of the node) as they are now. WAITING_SINCE_MS: monotonic, of Waiting; what was
// asked before that counts for nothing.
std::optional<std::string> look_at_recovery(RecoveryState state, const RecoveryOrder& order,
                                            const shmem::NodeView& view,
                                            const shmem::Observation& seen,
                                            std::int64_t waiting_since_ms, std::int64_t now_ms,
                                            std::int64_t limit_ms);

} // namespace weir::cluster
