// Queries the primary's WAL position and the standbys' replay positions, publishes what Horizons
// makes of them in WalPositions, and wakes the children that wait for it. It connects at the first
// request of a child, with one connection to each usable node. sample_schedule.h says when it
// samples. If the servers are distant, a read waits for one round trip only: its sample does not
// wait for an unanswered one, and the standbys are queried together with the primary.
#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "common/base/io/precise_timer.h"
#include "common/pgclient/server_query.h"
#include "common/process/role_context.h"
#include "common/shmem/mapping.h"
#include "health/horizons.h"
#include "health/primary_silence.h"
#include "health/quiet_tracker.h"
#include "health/sample_flight.h"
#include "health/unflushed_wal.h"

namespace weir::health {

class WalSampler {
public:
  // Returns the login for a node, or nothing if it must not be sampled.
  using Login = std::function<std::optional<ServerLogin>(const shmem::NodeView&, int node)>;

  WalSampler(EventLoop& loop, const process::RoleContext& context, Login login);
  // Call at least once a second, and when health is woken.
  void update();
  // The logins may have changed.
  void reconfigure() { view_.epoch = 0; }

private:
  enum class Health : std::uint8_t { Answers, Unreachable, Rejects };
  // Times are in microseconds.
  struct Node {
    std::unique_ptr<ServerQuery> query; // null: not sampled
    ServerLogin login;
    bool primary = false;
    Health health = Health::Answers;
    std::int64_t pause = 0;   // between attempts while it does not answer
    std::int64_t sent_at = 0; // the last sample
    std::int64_t surveyed_at = 0;
    SampleFlight flight{};
  };
  // Of the primary, as read on the current connection.
  struct WalFormat {
    std::uint32_t timeline = 0; // 0: not read yet
    std::uint64_t page_size = 0;
  };

  void follow_nodes();
  void replace(int id, const std::optional<ServerLogin>& login);
  void on_closed(int node);
  void sample();
  SampleDemand demand(std::int64_t now) const;
  std::int64_t due(int id, const SampleDemand& demand) const;
  void schedule(std::int64_t now, const SampleDemand& demand);
  std::int64_t free_at(const Node& node) const;
  void sample_primary(int node, std::int64_t now);
  void sample_standbys_too(std::int64_t now);
  void send(int node, const std::string& sql, std::int64_t now);
  void on_answer(int id, const Result<SqlRows>& rows);
  void on_failure(int id, const Result<SqlRows>& rows);
  void reconnect_later(int id);
  void on_primary(int node, const SqlRow& row, std::int64_t sent_at);
  void on_standby(int node, const SqlRow& row, std::int64_t sent_at);
  bool needs_survey(const Node& node, std::int64_t now) const;
  bool survey_is_overdue(const Node& node, std::int64_t now) const;
  void survey(int node, std::int64_t now);
  void on_survey(int node, std::int64_t sent_at, const Result<SqlRows>& rows);
  bool watch_primary(std::int64_t now);
  void on_promoted(int node);
  bool all_standbys_reject() const;
  void report_outage(std::int64_t now);
  void publish();
  std::uint32_t timeline_of(int standby) const;
  Node& at(int node) { return nodes_.at(static_cast<std::size_t>(node)); }
  const Node& at(int node) const { return nodes_.at(static_cast<std::size_t>(node)); }

  EventLoop& loop_;
  const process::RoleContext& context_;
  shmem::Mapping& mapping_;
  shmem::WalPositions& positions_;
  Login login_;
  PreciseTimer timer_;
  shmem::NodeView view_;
  std::vector<Node> nodes_;
  Horizons horizons_;
  QuietTracker quiet_;
  WalFormat format_;
  std::uint32_t reads_served_ = 0;     // by the last sample of the primary
  bool primary_is_unreadable_ = false; // there is no login, or it has rejected the query
  bool is_synchronous_ = false;        // at the last survey
  PrimarySilence silence_;
  std::int64_t reported_outage_ = 0; // its start
  UnflushedWal unflushed_;
};

} // namespace weir::health
