// The side of health that measures replication: when each standby's delay is due, what the primary
// says of its standbys, what is published and logged. The arithmetic is delay_meter.h's.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "common/base/clock.h"
#include "common/command/command.h"
#include "common/config/config.h"
#include "common/shmem/observations.h"
#include "common/shmem/views/node_view.h"
#include "health/delay_meter.h"
#include "health/probe.h"

namespace weir::health {

class Replication {
public:
  Replication(EventLoop& loop, shmem::Observations& observations)
      : observations_(observations), command_(loop) {}

  // Each second: what is due is measured with the next answers. PRIMARY: the node table's, -1: none
  // known. A measurement does not age while no primary answers: lag cannot be measured then, and a
  // threshold would end all reads just when only the standbys can serve them.
  void tick(const config::Config& config, int primary, Monotonic now);

  // A node has answered. True: the primary shall be asked once more, for a standby's sample to be
  // compared with. `several_servers`: the node's other servers may lag more.
  bool answered(const config::Config& config, int node, const ProbeAnswer& answer,
                bool several_servers);

  // The primary is asked for pg_stat_replication now.
  bool wants_rows(int node) const { return node == primary_ && meter_.waiting(); }

  // What the primary said last of NODE.
  const ReplicationRow& row(int node) const { return rows_.at(static_cast<std::size_t>(node)); }

private:
  void hold_measurements(const config::Config& config, Milliseconds time);
  void learn_rows(const config::Config& config, const std::vector<ReplicationRow>& rows);
  void run_command(const config::Config& config);
  void publish(const config::Config& config, const DelayMeter::Measured& measured);

  shmem::Observations& observations_;
  DelayMeter meter_;
  command::Command command_;    // replication_delay_source_cmd
  bool command_failed_ = false; // the last one: its reason is logged once
  int primary_ = -1;
  bool primary_has_answered_ = false;  // since the last tick
  std::uint64_t last_primary_lsn_ = 0; // 0: unknown
  std::optional<Monotonic> ticked_at_;
  Monotonic next_{}; // when the delays are due again
  std::array<bool, shmem::kMaxNodes> due_{};
  std::array<bool, shmem::kMaxNodes> partial_{};
  std::array<ReplicationRow, shmem::kMaxNodes> rows_{};
};

// The line for the log about a standby that is so far behind; empty: log_standby_delay wants none.
// Pure.
std::string delay_message(const config::Config& config, int node, int primary,
                          const shmem::ReplicationDelay& delay);

// What it means for reads that WAL positions cannot be read, as a sentence. Pure.
std::string reads_without_positions(const config::Config& config);

} // namespace weir::health
