// Who can tell what became of a COMMIT whose server was lost? Pure; see commit_resolver.h and
// test/unit/child/commit_outcome_test.cc.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

#include "common/base/clock.h"
#include "common/shmem/views/node_view.h"

namespace weir::child {

enum class AskOutcome : std::uint8_t {
  Wait,    // nobody yet
  Primary, // the present one
  GiveUp,  // it will stay unknown
};

// That the lost server is not the primary any more takes this long at most to be known, if it is
// so.
inline constexpr Milliseconds kNewsPatience{3000};

// What the primary has reported just before a COMMIT.
struct CommitRecord {
  std::uint64_t xid = 0;               // 0: the transaction has none
  std::optional<std::int64_t> time_us; // by that server's clock
  std::uint32_t timeline = 0;          // 0: unknown
};

// `lost`: the node. `waited`: since it was lost. `over`: the client has waited long enough.
// Only a primary on the next timeline is asked. The lost server itself, or a primary between the
// two, may have given the transaction's ID to another one.
inline AskOutcome whom_to_ask(const shmem::NodeView& nodes, int lost, const CommitRecord& commit,
                              Milliseconds waited, bool over) {
  if (nodes.primary < 0 || nodes.primary >= nodes.count || nodes.held)
    return over ? AskOutcome::GiveUp : AskOutcome::Wait;
  const shmem::Node& primary = nodes.nodes[static_cast<std::size_t>(nodes.primary)];
  if (primary.status != shmem::NodeStatus::Up) return over ? AskOutcome::GiveUp : AskOutcome::Wait;
  if (nodes.primary == lost)
    return over || waited >= kNewsPatience ? AskOutcome::GiveUp : AskOutcome::Wait;
  const bool is_successor =
      commit.timeline != 0 && primary.endpoint.server.timeline == commit.timeline + 1;
  return is_successor ? AskOutcome::Primary : AskOutcome::GiveUp;
}

// The part of the new primary's txid_status() that is certain; otherwise empty.
//
// A promoted server reuses the IDs that it has not seen, so "committed" may be about another
// transaction. It is not if the server has replayed a commit from after `commit.time_us`: the WAL
// that the transaction had written by then precedes that commit, and has its ID.
// "aborted" is true in either case.
inline std::string_view proved_status(std::string_view status, const CommitRecord& commit,
                                      std::optional<std::int64_t> last_replayed_commit_us) {
  if (status == "aborted") return status;
  const bool has_seen_id =
      commit.time_us && last_replayed_commit_us && *last_replayed_commit_us >= *commit.time_us;
  return status == "committed" && has_seen_id ? status : std::string_view();
}

} // namespace weir::child
