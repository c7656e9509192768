// pgpool_status in work_dir: which nodes an operator has detached, for the next start. One line a
// node, as Pgpool-II has it
// ("up", "down", "unused"), then a comment that says which servers these were: a line about another
// one counts for nothing. What health finds out by itself is not remembered, and never that no node
// can be used.
//
// Further comments, which earlier releases skip:
//   # primary: HOST:PORT TIMELINE SYSTEM_IDENTIFIER sync|async
//   # streaming: HOST:PORT ...
//   # started: EPOCH_MICROSECONDS        of the primary's postmaster
//   # confirmed: LSN                     in decimal; a standby has confirmed the WAL up to here
//   # replicated: LSN                    the same, for the most WAL that any standby had
//   # slots: NAME ...                    the primary's logical replication slots
//   # holder: PID EPOCH_SECONDS          see StoredState::list_holder()
//   # own-list: LIST                     the operator's synchronous_standby_names
//   # pause: STAMP
//   # drain: LINE:STAMP ...              see shmem::Drain
//   # synchronous: shared|local SET      see SynchronousRecord
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "cluster/failover/failover_plan.h"
#include "common/config/config.h"
#include "common/shmem/views/node_view.h"

namespace weir::cluster {

// Pure.
std::string status_text(const shmem::NodeView& view);
// The nodes that are to stay detached. Pure; any bytes.
std::vector<int> detached_in(std::string_view text,
                             const std::vector<config::BackendConfig>& backends);
// Those of them that are detached since another took their place as the primary.
std::vector<int> fenced_in(std::string_view text,
                           const std::vector<config::BackendConfig>& backends);

// Writable servers that were seen beside a newer primary.
std::vector<int> outdated_in(std::string_view text,
                             const std::vector<config::BackendConfig>& backends);

// The stamp of DRAIN NODE or ATTACH NODE for each of BACKENDS; 0 if there is none.
std::vector<std::int64_t> drain_stamps_in(std::string_view text,
                                          const std::vector<config::BackendConfig>& backends);

// The lines that follow status_text(), and their readers. Pure; any bytes.
std::string history_text(const std::optional<LastPrimary>& primary, std::int64_t pause_stamp);
std::optional<LastPrimary> last_primary_in(std::string_view text);
std::int64_t pause_stamp_in(std::string_view text);
struct SynchronousRecord {
  SynchronousSet set;
  bool local = false; // a lone member of a pair has stored it, and it overrules the one in etcd
  bool operator==(const SynchronousRecord&) const = default;
};
std::string synchronous_text(const SynchronousRecord& record);
SynchronousRecord synchronous_in(std::string_view text);
std::string holder_text(const std::string& holder);
std::string holder_in(std::string_view text);
std::string own_list_text(std::string list);
std::string own_list_in(std::string_view text);
// The file names none of its servers, or one of BACKENDS.
bool may_describe(std::string_view text, const std::vector<config::BackendConfig>& backends);

class StatusFile {
public:
  explicit StatusFile(std::string path) : path_(std::move(path)) {}
  const std::string& path() const { return path_; }
  // Empty if there is none.
  std::string read();
  // Replaces it if its text is another; as long as there is nothing to remember there need be none.
  // A failure is logged once, and returns false.
  bool write(const std::string& text);

private:
  std::string path_;
  std::string last_; // what it holds; empty: there is none
  bool failed_ = false;
};

} // namespace weir::cluster
