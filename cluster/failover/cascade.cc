#include "cluster/failover/cascade.h"

#include "cluster/server_setting.h"
#include "common/base/log.h"
#include "common/base/sql_literal.h"

namespace weir::cluster {

class Cascade::Move {
public:
  Move(Cascade& owner, const ClusterContext& cluster, NodeId source, NodeId target,
       const Replica& standby, const std::vector<NodeAddress>& others)
      : owner_(owner), node_(standby.node), followed_(standby.up), name_(standby.name()),
        standby_(cluster.host.loop, cluster.login(node_)),
        source_(cluster.host.loop, cluster.login(source.number())),
        target_(cluster.host.loop, cluster.login(target.number())) {
    pause_.set(cluster.host.loop,
               [this] { position_.empty() ? await_departure() : await_target(); });
    ask(standby_,
        "SELECT current_setting('primary_conninfo'), current_setting('primary_slot_name'), (SELECT pid FROM pg_stat_wal_receiver)",
        [this, others, self = cluster.address(node_),
         to = cluster.address(target.number())](const Result<SqlRows>& rows) {
          const Result<NewSender> sender = new_sender(first_row_text(rows), self, to, others);
          if (!sender) return give_up(sender.error().one_line());
          if (!sender->conninfo) return end();
          old_conninfo_ = first_row_text(rows);
          old_receiver_ = first_row_text(rows, 2);
          prepare(*sender->conninfo, first_row_text(rows, 1));
        });
  }

  void undo() {
    stop();
    if (old_conninfo_.empty()) return;
    alter_setting(standby_, "primary_conninfo", old_conninfo_, [this](const Status& restored) {
      standby_.close();
      if (!restored)
        return log::warning("could not point node {} back to the primary: {}", node_,
                            restored.error().one_line());
      if (new_slot_.empty()) return;
      // The standby needs a moment to release the slot.
      target_.ask(
          fmt::format("SELECT pg_sleep(1); SELECT pg_drop_replication_slot({})",
                      sql_literal(new_slot_)),
          kStatementLimit, [this](const Result<SqlRows>& rows) {
            target_.close();
            if (!rows)
              log::warning(
                  "could not drop the replication slot \"{}\" on the switchover's target: {}",
                  new_slot_, rows.error().one_line());
          });
    });
  }

private:
  static constexpr Milliseconds kPause{10};
  static constexpr Milliseconds kEndSenderAfter{200};
  static constexpr Milliseconds kPatience{2000}; // writes wait meanwhile

  void ask(ServerQuery& server, std::string sql, std::function<void(const Result<SqlRows>&)> next) {
    server.ask(std::move(sql), kStatementLimit,
               [this, next = std::move(next)](const Result<SqlRows>& rows) {
                 rows ? next(rows) : give_up(rows.error().one_line());
               });
  }

  void prepare(const std::string& conninfo, const std::string& slot) {
    if (slot.empty()) return point(conninfo);
    target_.ask(
        create_slot_sql(slot), kStatementLimit,
        [this, conninfo, slot](const Result<SqlRows>& rows) {
          constexpr std::string_view kLimitExceeded = "53400";
          if (!rows && rows.error().sqlstate == kLimitExceeded && !owner_.is_forced_) {
            owner_.objection_ = fmt::format(
                "the target has no free replication slot for node {}. Raise its max_replication_slots, or drop a slot",
                node_);
            return end();
          }
          if (!rows) return give_up(rows.error().one_line());
          if (!rows->empty()) new_slot_ = slot;
          point(conninfo);
        });
  }

  void point(const std::string& conninfo) {
    alter_setting(standby_, "primary_conninfo", conninfo, [this](const Status& altered) {
      pointed_at_ = monotonic_now();
      altered ? await_departure() : give_up(altered.error().one_line());
    });
  }

  void await_departure() {
    ask(standby_,
        "SELECT (SELECT pid FROM pg_stat_wal_receiver), COALESCE(pg_last_wal_receive_lsn(), '0/0')",
        [this](const Result<SqlRows>& rows) {
          if (old_receiver_.empty() || first_row_text(rows) != old_receiver_) {
            position_ = first_row_text(rows, 1);
            return await_target();
          }
          const auto waited = monotonic_now() - pointed_at_;
          if (waited > kPatience) return give_up("it is still connected to the old primary");
          if (waited > kEndSenderAfter && !name_.empty()) end_sender();
          pause_.arm(kPause);
        });
  }

  // A standby keeps its old connection while it has WAL to replay, as a delayed one always has.
  void end_sender() {
    source_.ask(
        "SELECT pg_terminate_backend(pid) FROM pg_stat_replication WHERE lower(application_name) = " +
            sql_literal(std::exchange(name_, {})),
        kStatementLimit, [this](const Result<SqlRows>& rows) {
          if (!rows)
            log::warning("could not disconnect node {} from the old primary: {}", node_,
                         rows.error().one_line());
        });
  }

  // A standby that has diverged earlier can have a position that the target never reaches.
  void await_target() {
    ask(target_, "SELECT pg_last_wal_receive_lsn() >= " + sql_literal(position_),
        [this](const Result<SqlRows>& rows) {
          if (first_row_text(rows) == "t") return end();
          const bool is_hopeless = !followed_ && monotonic_now() - pointed_at_ > kPatience;
          is_hopeless ? give_up("it has WAL that the target lacks") : pause_.arm(kPause);
        });
  }

  void give_up(const std::string& why) {
    log::warning(
        "switchover: could not move node {} behind the target, so it may need pgweir rejoin: {}",
        node_, why);
    end();
  }
  void end() {
    stop();
    if (++owner_.moved_ == owner_.moves_.size()) owner_.done_(owner_.objection_);
  }
  void stop() {
    pause_.disarm();
    for (ServerQuery* server : {&standby_, &source_, &target_}) server->close();
  }

  Cascade& owner_;
  const int node_;
  const bool followed_;
  std::string name_; // empty once its WAL sender is terminated
  ServerQuery standby_;
  ServerQuery source_;
  ServerQuery target_;
  Timer pause_;
  std::string old_conninfo_; // empty: it is unchanged
  std::string old_receiver_;
  std::string new_slot_;
  Monotonic pointed_at_{};
  std::string position_; // after it has left the old primary
};

Cascade::Cascade(ClusterContext& cluster, NodeId source, NodeId target, bool is_forced, Done done)
    : is_forced_(is_forced), done_(std::move(done)) {
  Replicas standbys = cluster.layout().replicas;
  std::erase_if(standbys, [&](const Replica& one) {
    return one.node == target.number() ||
           cluster.view().at(one.node).status != shmem::NodeStatus::Up;
  });
  std::vector<NodeAddress> addresses;
  for (const Replica& standby : standbys) addresses.push_back(cluster.address(standby.node));
  for (const Replica& standby : standbys)
    moves_.emplace_back(*this, cluster, source, target, standby, addresses);
  if (moves_.empty()) done_(objection_);
}

Cascade::~Cascade() = default;

void Cascade::undo() {
  for (Move& move : moves_) move.undo();
}

} // namespace weir::cluster
