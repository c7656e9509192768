// A libpq connection to one node on the loop. It is kept open and asked again and again; as soon as
// it ends a new one is tried. Or it only logs in, and closes.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "common/base/endpoint.h"
#include "common/base/io/event.h"
#include "common/base/unique_fd.h"
#include "common/pgclient/async_connection.h"
#include "common/security/login_token.h"
#include "common/shmem/observations.h"
#include "health/check_queries.h"
#include "health/lazy_commits.h"
#include "health/lock_chains.h"
#include "health/settings_survey.h"

namespace weir::health {

// Without a user only the TCP or Unix connect is tried.
struct ProbeTarget : security::ServiceLogin {
  // Tried in turn if no server answers at `address`. Each gets the whole connect_timeout.
  std::vector<std::string> other_addresses;
  Milliseconds connect_timeout{10000};
  Milliseconds query_timeout{20000};
  bool login_counts_as_query = false; // connect_timeout then ends when the server has accepted
  bool login_only = false;            // nothing is asked, and the connection is closed
  // With login_only: first read this much of `sighting`, if that is possible.
  SightingDetail identifies = SightingDetail::None;
  bool replication = false;       // ask for pg_stat_replication too
  bool slots = false;             // ask for the inactive replication slots too
  bool has_logical_slots = false; // ask whether they are invalid or held up
  bool replay_waits = false;      // ask for which session
  bool lock_waits = false;        // ask who waits for whom
  std::vector<std::int32_t> pids; // which of these server processes live
  // Those that are to be ended, and since when (ms ago) they should be gone: one that began later
  // is another with that number.
  std::vector<std::pair<std::int32_t, std::int64_t>> end;
  LoginPeriod lazy_logins; // ask whether a connection from this time is left
};

// A row of pg_stat_replication, as far as the check user may see it.
struct ReplicationRow {
  std::string application_name;
  std::string state;
  std::string sync_state;
  std::int64_t replay_lag = -1; // microseconds, -1: not told
};

// A row of pg_replication_slots.
struct SlotRow {
  std::string name;
  std::uint64_t restart_lsn = 0;
  std::int64_t retained_bytes(std::uint64_t lsn) const {
    return lsn > restart_lsn ? static_cast<std::int64_t>(lsn - restart_lsn) : 0;
  }
};

struct ProbeAnswer {
  shmem::Answer answer = shmem::Answer::None;
  std::string text;        // the server's or libpq's words
  std::string address;     // that gave this answer; the first one if all have failed
  bool fresh = false;      // of a new connection: only that proves the postmaster
  bool tls_failed = false; // the cause of BadCredentials
  std::int64_t certificate_expires_at = 0; // of the last connection that has logged in
  int in_recovery = -1;
  std::uint64_t lsn = 0; // writable: current position; standby: greatest of received and replayed
  std::uint64_t insert_lsn = 0;    // of a writable server
  std::int32_t receiver_pid = -1;  // of a standby that receives WAL; 0: it does not; -1: unknown
  bool restores = false;           // restore_command is set
  std::uint64_t segment_bytes = 0; // wal_segment_size
  std::int64_t started_at = 0; // of the postmaster, in epoch microseconds; read once per connection
  std::string server_address;  // these two: as the server knows them; read with `started_at`
  std::string server_port;
  Sighting sighting; // of a check that only logs in
  // that it writes, or has received last; 0: a standby tells it only while it has a receiver
  std::uint32_t timeline = 0;
  std::uint32_t least_timeline = 0; // of a standby, by its control file; 0: not told
  std::uint64_t system = 0;         // its system identifier; 0: not told
  // Its `replayed` is of a standby, or of a server that this connection saw being promoted.
  shmem::ReplicationFacts facts;
  std::int64_t server_time = 0; // in epoch microseconds
  bool has_lazy_logins = false;
  bool replay_waits = false;           // for a recovery conflict
  shmem::BlockedReplay blocked_replay; // without `active`
  bool has_lock_waits = false;
  std::optional<std::vector<LockSession>> lock_sessions; // no value: not queried
  std::string settings_version;                          // see SettingsSurvey
  std::string role_settings_version; // the part of it that covers pg_db_role_setting
  std::string own_role_settings;     // a hash of those that a new check connection would get
  // microseconds since the last commit that a standby has replayed, -1: not told
  std::int64_t commit_age = -1;
  int max_connections = 0;
  int reserved_connections = 0;
  std::optional<std::vector<ReplicationRow>> replication; // no value: not queried
  std::optional<std::vector<SlotRow>> inactive_slots;     // oldest first; no value: not queried
  int clients = -1; // connections but those of pgweir's own checks and look-ups; -1: not told
  int taken = -1;   // all of them; -1: not told
  std::vector<std::int32_t> pids;                  // those that were asked for,
  std::optional<std::vector<std::int32_t>> living; // and those of them that live, if answered
  std::vector<std::string> errors; // of the optional queries that fail; their fields are unknown
  Monotonic begun; // when the connect began, or the question over an older connection
  Monotonic asked; // when the question was sent, and when its answer had come
  Monotonic answered;
};

class Probe {
public:
  using Done = std::function<void(const ProbeAnswer&)>;
  Probe(EventLoop& loop, Done done);

  // Asks now, unless a question is under way.
  void ask(const ProbeTarget& target);
  void close();
  // The connection is there, and waits for the next question.
  bool idle() const { return state_ == State::Idle; }
  // Since when a question over a connection that was there before has had no answer.
  std::optional<Monotonic> unanswered_since() const {
    return state_ == State::Asking && reused_ ? std::optional(asked_) : std::nullopt;
  }
  // It has a connection that has completed a check.
  bool is_established() const { return idle() || unanswered_since(); }
  bool take_crash_warning() { return connection_.take_crash_warning(); }
  // A new connection is being tried.
  bool connecting() const { return state_ != State::Closed && !is_established(); }

private:
  enum class State { Closed, Connecting, Identifying, SettingUp, Idle, Asking };

  void connect();
  void fetch_token();
  void replace_token(ProbeAnswer refusal);
  void connect_to_address();
  bool is_accepted() const;
  void connect_bare();
  void bare_connected(int error);
  void on_outcome(AsyncConnection::Outcome outcome);
  void logged_in();
  void set_up();
  void query();
  void on_results();
  void send(const std::string& sql);
  void role_answered();
  void details_answered();
  void ask_details();
  void query_failed();
  void connect_failed();
  bool connects_again_after(std::string_view code);
  void close_with(shmem::Answer kind, std::string text = {});
  void finish(ProbeAnswer answer);

  EventLoop& loop_;
  Done done_;
  ProbeTarget target_;
  security::LoginToken token_;
  std::string token_problem_; // why the running connect has no token
  State state_ = State::Closed;
  AsyncConnection connection_;
  CheckQueries queries_;
  SightingLimit sighting_limit_;
  bool may_extend_login_ = false; // once for each connect
  SettingsSurvey survey_;
  std::string role_settings_at_login_; // see ProbeAnswer::own_role_settings
  std::vector<CheckQuery> pending_;    // of the running check; empty while it asks for the role
  ProbeAnswer answer_;                 // of the running check, so far
  UniqueFd bare_;
  FdEvent bare_writable_;
  Timer deadline_;
  std::size_t untried_ = 0;                  // addresses that the running connect may still try
  std::optional<ProbeAnswer> first_failure_; // of the running connect
  Monotonic begun_;
  Monotonic asked_;
  std::int64_t certificate_expires_at_ = 0;
  bool reused_ = false; // the question goes over the kept connection: its failure proves nothing
  bool was_terminated_ = false; // the first new connection of this check
};

} // namespace weir::health
