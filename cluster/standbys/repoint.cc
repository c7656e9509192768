#include "cluster/standbys/repoint.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "cluster/cluster_context.h"
#include "cluster/server_setting.h"
#include "cluster/standbys/conninfo.h"
#include "common/base/sql_literal.h"
#include "common/base/sqlstate.h"

namespace weir::cluster {
namespace {

constexpr Milliseconds kRepointPause{50}; // between two looks

bool is_node(const SenderAddress& sender, const NodeAddress& node) {
  const std::string port = sender.port.empty() ? "5432" : sender.port;
  const bool same_host = sender.host == node.hostname || sender.host == node.login.address ||
                         (is_local_host(sender.host) && is_local_host(node.hostname));
  return same_host && port == std::to_string(node.port);
}

} // namespace

std::string create_slot_sql(const std::string& slot) {
  return fmt::format(
      "SELECT pg_catalog.pg_drop_replication_slot(slot_name) FROM pg_catalog.pg_replication_slots s "
      "WHERE slot_name = {0} AND NOT active AND pg_catalog.to_jsonb(s) ->> 'wal_status' = 'lost'; "
      "SELECT pg_catalog.pg_create_physical_replication_slot({0}, true) WHERE NOT EXISTS "
      "(SELECT FROM pg_catalog.pg_replication_slots WHERE slot_name = {0})",
      sql_literal(slot));
}

Result<NewSender> new_sender(std::string_view now, const NodeAddress& standby,
                             const NodeAddress& primary, const std::vector<NodeAddress>& standbys) {
  const auto sender = sender_in(now);
  if (!sender) return fail(sender.error());
  if (is_node(*sender, primary)) return NewSender{};
  const bool cascade = std::any_of(standbys.begin(), standbys.end(), [&](const NodeAddress& other) {
    return other.node != standby.node && is_node(*sender, other);
  });
  if (cascade) return NewSender{false, {}};
  if (is_local_host(primary.hostname) && !is_local_host(standby.hostname)) {
    return fail(
        make_error(sqlstate::kInvalidParameterValue,
                   fmt::format("the new primary's address \"{}\" is local to "
                               "pgweir's machine, so this standby cannot use it",
                               primary.hostname),
                   {},
                   fmt::format("set backend_hostname{} to an address that the standbys can reach",
                               primary.node)));
  }
  auto changed =
      with_sender(now, primary.hostname.empty() ? "localhost" : primary.hostname, primary.port);
  if (!changed) return fail(changed.error());
  return NewSender{true, std::move(*changed)};
}

bool is_past_fork(std::uint64_t received, std::uint64_t fork) {
  constexpr std::uint64_t kWalPageBytes = 8192;
  constexpr std::uint64_t kLongRecordBytes = 8 * kWalPageBytes;
  if (received <= fork) return false;
  const bool is_incomplete_record =
      received % kWalPageBytes == 0 && received - fork <= kLongRecordBytes;
  return !is_incomplete_record;
}

// One standby on its way.
class Repointing::Follower {
public:
  Follower(Repointing& owner, const NodeAddress& standby) : owner_(owner), standby_(standby) {
    next_.set(host_.loop, [this] { look(); });
    at_standby_.ask(
        "SELECT pg_catalog.current_setting('primary_conninfo'), pg_catalog.current_setting('primary_slot_name')",
        time_until(until_), [this](const Result<SqlRows>& rows) {
          if (!rows)
            return ended(
                "could not read its replication settings", rows.error(),
                "grant pg_read_all_settings to recovery_user, or to sr_check_user if that is not set");
          const auto sender =
              new_sender(first_row_text(rows), standby_, primary_, owner_.standbys_);
          if (!sender) return end(fail(sender.error()));
          conninfo_ = sender->conninfo;
          const std::string slot = first_row_text(rows, 1);
          slot.empty() || !sender->is_primary ? point() : make_slot(slot);
        });
  }

private:
  void make_slot(const std::string& slot) {
    at_primary_.ask(
        create_slot_sql(slot), time_until(until_), [this, slot](const Result<SqlRows>& rows) {
          if (!rows)
            return ended(
                fmt::format("could not create its replication slot \"{}\" on the new primary",
                            slot),
                rows.error(),
                "create the slot there, and give pgweir's role the REPLICATION attribute");
          point();
        });
  }

  void point() {
    if (!conninfo_) return look();
    const auto on_altered = [this](const Status& altered) {
      altered ? look() : ended("could not change its primary_conninfo", altered.error(), "");
    };
    alter_setting(at_standby_, "primary_conninfo", conninfo_, on_altered, time_until(until_));
  }

  // Health sees whom it receives from by the timeline, which is the new primary's alone.
  void look() {
    shmem::Observation standby;
    shmem::Observation primary;
    const bool read = host_.mapping.observations().read(standby_.node, standby) &&
                      host_.mapping.observations().read(primary_.node, primary);
    const bool follows = standby.timeline != 0
                             ? standby.streams && standby.timeline == primary.timeline
                             : primary.lsn != 0 && standby.lsn == primary.lsn;
    if (read && primary.in_recovery == 0 && follows) return end({});
    const bool fork_is_known =
        read && primary.promoted_at_lsn != 0 && standby.timeline < primary.timeline;
    const bool has_diverged = fork_is_known && standby.timeline != 0 &&
                              !standby.timeline_may_be_higher &&
                              standby.replication.replayed > primary.promoted_at_lsn;
    if (has_diverged)
      return end(fail(make_error(sqlstate::kObjectNotInPrerequisiteState,
                                 "it has replayed WAL that the new primary lacks", {},
                                 "run pgweir rejoin there")));
    if (read && standby.replication.follows_late()) {
      if (!fork_is_known || !is_past_fork(standby.lsn, primary.promoted_at_lsn)) return end({});
      return end(fail(make_error(sqlstate::kObjectNotInPrerequisiteState,
                                 "it has received WAL that the new primary lacks", {},
                                 "run pgweir rejoin there if it does not follow after its delay")));
    }
    // A reload ends the pause of 5 s that follows a failed attempt to stream.
    constexpr std::array kReloadAtLook{4, 10, 30};
    if (std::ranges::count(kReloadAtLook, ++looks_) > 0 && !at_standby_.busy())
      at_standby_.ask("SELECT pg_catalog.pg_reload_conf()", time_until(until_),
                      [](const Result<SqlRows>&) {});
    if (monotonic_now() >= until_) {
      return end(
          fail(make_error(sqlstate::kConnectionFailure,
                          "it was pointed to the new primary, but receives no WAL from it", {},
                          "see the standby's log; it may have to be rebuilt with pgweir rejoin")));
    }
    host_.mapping.looks().add(standby_.node);
    owner_.cluster_.check(primary_.node);
    next_.arm(kRepointPause);
  }

  void ended(const std::string& what, const Error& error, const char* hint) {
    const bool lost = error.sqlstate == sqlstate::kConnectionFailure;
    end(fail(make_error(error.sqlstate, fmt::format("{}: {}", what, error.one_line()), {},
                        lost ? std::string() : std::string(hint))));
  }
  void end(Status status) {
    at_standby_.close();
    at_primary_.close();
    next_.disarm();
    owner_.outcomes_.push_back({standby_.node, std::move(status)});
    if (owner_.outcomes_.size() == owner_.followers_.size()) owner_.done_(owner_.outcomes_);
  }

  Repointing& owner_;
  const ClusterHost& host_ = owner_.cluster_.host;
  const NodeAddress& primary_ = owner_.primary_;
  const NodeAddress& standby_;
  const Monotonic until_ = owner_.until_;
  ServerQuery at_standby_{host_.loop, standby_.login};
  ServerQuery at_primary_{host_.loop, primary_.login};
  Timer next_;
  int looks_ = 0;
  std::optional<std::string> conninfo_; // that it shall have
};

Repointing::Repointing(ClusterContext& cluster, int primary, const std::vector<int>& standbys,
                       Milliseconds limit, Done done)
    : cluster_(cluster), primary_(cluster.address(primary)), until_(monotonic_now() + limit),
      done_(std::move(done)) {
  for (const int id : standbys) standbys_.push_back(cluster.address(id));
  for (const NodeAddress& standby : standbys_)
    followers_.push_back(std::make_unique<Follower>(*this, standby));
  nobody_.set(cluster.host.loop, [this] { done_({}); });
  if (followers_.empty()) nobody_.arm(Milliseconds::zero());
}

Repointing::~Repointing() = default;

} // namespace weir::cluster
