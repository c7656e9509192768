// Whether a standby follows the primary, and so may serve reads (rule 43). Pure: times come from
// the observations.
#pragma once

#include <array>
#include <cstdint>
#include <string_view>
#include <vector>

#include "common/shmem/observations.h"
#include "common/shmem/views/node_view.h"

namespace weir::cluster {

// A standby that lacks WAL and receives none for this long gets no reads. It is longer than the
// default of wal_retrieve_retry_interval, so that a standby can reconnect to a restarted primary.
inline constexpr std::int64_t kStallMs = 6000;

class StandbyProgress {
public:
  // Sets `exclusion` and `reason` of the standbys in `view`. `seen` has one entry for each node.
  // `awaits_checks`: pgweir has just started, so a primary may still appear.
  void apply(shmem::NodeView& view, const std::vector<shmem::Observation>& seen,
             bool awaits_checks);

private:
  enum class State : std::uint8_t {
    Unseen,   // no answer since pgweir started
    Unproven, // it has returned, and must show that it follows
    Following,
    Stalled,
    OtherTimeline
  };
  struct Standby {
    State state = State::Unseen;
    std::int32_t port = 0;
    shmem::FixedText<256> hostname;
    std::int64_t started_at = 0; // of its postmaster
    std::int64_t since_ms = 0;   // in this state; while Following, since it has made no progress
    std::uint64_t lsn = 0;       // its position at that time
    std::uint64_t target = 0;    // the primary's first position after that time; 0: none yet
    bool compared = false;       // with a primary, since pgweir started
  };

  static void enter(Standby& standby, State state, const shmem::Observation& seen);
  static void notice_return(Standby& standby, const shmem::Node& node,
                            const shmem::Observation& seen);
  static void compare(Standby& standby, const shmem::Observation& seen,
                      const shmem::Observation& primary);
  static bool has_shown_progress(const Standby& standby, const shmem::Observation& seen,
                                 const shmem::Observation& primary);
  static std::string_view reason(State state);

  std::array<Standby, shmem::kMaxNodes> standbys_{};
};

} // namespace weir::cluster
