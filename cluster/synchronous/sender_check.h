// PostgreSQL matches synchronous standbys by name, and compares their positions without a timeline.
// This class ties a WAL sender to a node: the node itself must report each position that the sender
// has claimed, on the primary's timeline (rule 54). Pure.
#pragma once

#include <map>
#include <optional>

#include "cluster/synchronous/synchronous_choice.h"

namespace weir::cluster {

class SenderCheck {
public:
  // Call with each report of one primary. Sets the identity of its senders.
  void identify(PrimaryReport& report, const Replicas& replicas);

private:
  struct Claim {
    Monotonic at{};
    std::uint64_t lsn = 0;
    SenderIdentity identity = SenderIdentity::Unknown;
    // The sender's position when the node first failed to report a claim. A sender can outlive its
    // standby, so it is suspected only when it goes beyond this.
    std::optional<std::uint64_t> doubted_from = {};
  };
  static void judge(Claim& claim, const WalSender& sender, const PrimaryReport& report,
                    const Replicas& replicas);

  std::map<std::uint64_t, Claim> claims_; // by the sender's process ID
};

} // namespace weir::cluster
