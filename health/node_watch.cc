#include "health/node_watch.h"
#include "common/base/log.h"
#include "common/shmem/mapping.h"
#include "health/replay_obstacle.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <utility>

namespace weir::health {
namespace {

// An answer over an open connection takes a millisecond. After this a new one is tried beside it.
constexpr Milliseconds kLate{2000};
// A WAL receiver that the primary rejects has exited by then.
constexpr Milliseconds kSecondLook{100};

bool is_good(Finding finding) {
  return finding == Finding::Good || finding == Finding::Full;
}

bool ended_all(Finding finding) {
  return finding == Finding::Refused || finding == Finding::Garbled || finding == Finding::Starting;
}

// Something that the parent makes the node table of. Positions move all the time.
bool is_news(const shmem::Observation& a, const shmem::Observation& b) {
  const bool block_differs = a.blocked_replay.active != b.blocked_replay.active ||
                             a.blocked_replay.session != b.blocked_replay.session;
  if (block_differs) return true;
  return a.belief != b.belief || a.saturated != b.saturated || a.gone != b.gone ||
         a.in_recovery != b.in_recovery || a.receiver != b.receiver || a.timeline != b.timeline ||
         a.reported_in_recovery != b.reported_in_recovery ||
         a.reported_started_at != b.reported_started_at || a.system != b.system ||
         a.port != b.port || a.hostname.view() != b.hostname.view() ||
         a.address.view() != b.address.view() || a.text.view() != b.text.view() ||
         a.storage_stalled() != b.storage_stalled() || a.endpoint() != b.endpoint();
}

} // namespace

NodeWatch::NodeWatch(EventLoop& loop, const process::RoleContext& context, int node, Owner owner)
    : loop_(loop), context_(context), observations_(context.mapping->observations()), node_(node),
      owner_(std::move(owner)),
      kept_(loop, [this](const ProbeAnswer& answer) { kept_answered(answer); }),
      fresh_(loop, [this](const ProbeAnswer& answer) { fresh_answered(answer); }) {
  reconnect_.set(loop, [this] {
    if (kept_.idle()) kept_.close();
    if (!kept_.is_established()) check_soon();
  });
  shmem::CheckCounts counts;
  if (observations_.checks.read(node, counts)) tally_ = CheckTally(counts);
}

void NodeWatch::tick() {
  const ProbeTarget target = current_targets().kept;
  if (is_resting_) return check_soon();
  if (kept_.idle()) {
    if (owner_.policy().is_primary) second_check_.arm(target.query_timeout / 10);
    return kept_.ask(target);
  }
  const auto since = kept_.unanswered_since();
  if (!since || late_ || loop_.now() - *since < kLate) return;
  late_ = true;
  last_fresh_ = shmem::Answer::None;
  learn(Kept::Late, nullptr, kept_.unanswered_since());
  check();
}

void NodeWatch::rest() {
  current_targets(); // a new address needs a check
  if (is_resting_) return;
  const bool is_healthy = health_.belief == shmem::Belief::Up && health_.finding == Finding::Good;
  const bool is_checking = kept_.connecting() || kept_.unanswered_since() || fresh_.connecting();
  if (!is_healthy || is_checking) return tick();
  kept_.close();
  for (Timer* timer : {&next_, &second_look_, &second_check_, &reconnect_}) timer->disarm();
  is_resting_ = true;
}

NodeWatch::Targets NodeWatch::current_targets() {
  Targets targets = owner_.targets();
  if (seen_.port != targets.kept.port || seen_.hostname.view() != targets.kept.host)
    begin_anew(targets.kept, false);
  follow_name(targets);
  std::vector<std::string> others = targets.listed;
  std::erase(others, seen_.address.view());
  targets.kept.address = targets.fresh.address = seen_.address.view();
  targets.kept.other_addresses = targets.fresh.other_addresses = others;
  // What the persistent connection cannot read, a new one cannot either.
  const bool has_timeline = seen_.system != 0 && (seen_.timeline != 0 || seen_.in_recovery == 1);
  if (seen_.started_at != 0)
    targets.fresh.identifies = has_timeline ? SightingDetail::Full : SightingDetail::RoleOnly;
  targets.kept.replay_waits = replay_.waits();
  targets.kept.lock_waits = has_lock_waits_;
  targets.kept.lazy_logins = lazy_commits_.period();
  targets.kept.has_logical_slots = seen_.replication.has_logical_slots;
  return targets;
}

void NodeWatch::follow_name(const Targets& targets) {
  const NodeAddresses before = addresses_in(seen_);
  const NodeAddresses after = after_lookup(before, targets.listed);
  if (after == before) return;
  const bool moved = !before.current.empty() && after.current != before.current;
  if (moved) {
    log::info("node {}: host name \"{}\" no longer has address {}; using {}, and closing the "
              "connections to the old address when they are free",
              node_, targets.kept.host, before.current, after.current);
    begin_anew(targets.kept, true);
  }
  store_addresses(after, seen_);
  if (before.current.empty()) return check_soon();
  publish(); // without waiting for a check, which may take connect_timeout
  if (moved) return;
  log::info("node {}: host name \"{}\" no longer has an address that was used earlier; closing "
            "the connections to it when they are free",
            node_, targets.kept.host);
  observations_.count_dropped_address();
  context_.wake_children(); // they must read the earlier addresses again
}

void NodeWatch::note_address(const ProbeAnswer& answer) {
  if (!answer.fresh) return;
  if (is_no_server(answer.answer)) return owner_.unreachable(answer.address);
  if (answer.address == seen_.address.view() || !justifies_switch(answer.answer)) return;
  log::info("node {}: address {} of host name \"{}\" does not respond; using {}", node_,
            seen_.address.view(), seen_.hostname.view(), answer.address);
  store_addresses(after_switch(addresses_in(seen_), answer.address), seen_);
  if (!late_) return;
  // The late answer would come from the old address.
  kept_.close();
  late_ = false;
}

void NodeWatch::stop() {
  kept_.close();
  fresh_.close();
  next_.disarm();
  second_check_.disarm();
  seen_ = {};
  full_.reset();
}

// What was seen so far was another server.
void NodeWatch::begin_anew(const ProbeTarget& target, bool moved) {
  kept_.close();
  fresh_.close();
  health_ = {};
  servers_ = {};
  sightings_ = {};
  lazy_commits_ = {};
  storage_ = {};
  replay_ = {};
  reports_since_ms_ = now_ms();
  seen_ = {};
  const bool first = published_.port == 0 && !moved;
  shmem::Observation last;
  const bool known = first && observations_.read(node_, last) && last.port == target.port &&
                     last.hostname.view() == target.host;
  if (known) { // by a health process before this one
    seen_ = last;
    health_.belief = last.belief;
  }
  seen_.port = target.port;
  seen_.hostname.assign(target.host);
  last_fresh_ = shmem::Answer::None;
  query_errors_.clear();
  late_ = false;
  full_.reset();
  check_soon();
}

void NodeWatch::look() {
  if (is_resting_) return check_soon();
  if (!kept_.idle()) return;
  const ProbeTarget target = current_targets().kept; // may close kept_
  if (kept_.idle()) kept_.ask(target);
}

void NodeWatch::hint() {
  if (health_.belief == shmem::Belief::Up && health_.finding == Finding::Good &&
      loop_.now() - fresh_at_ >= kAtOnce)
    check_soon();
}

void NodeWatch::check_soon() {
  is_resting_ = false;
  if (seen_.port != 0) next_.arm(Milliseconds::zero());
}

void NodeWatch::take_report() {
  const shmem::ServerReport report = context_.mapping->server_reports().latest(node_);
  if (seen_.port == 0 || report.asked_at < reports_since_ms_) return;
  if (std::exchange(reports_since_ms_, report.asked_at) != report.asked_at) {
    servers_.sighted(report.server, report.asked_at, monotonic_milliseconds(monotonic_now()));
    const bool is_other = report.server != 0 && report.server != seen_.started_at;
    if (is_other && seen_.forwarded && !seen_.balances) hint();
  }
  if (seen_.in_recovery >= 0) return;
  seen_.reported_in_recovery = report.in_recovery ? 1 : 0;
  seen_.reported_started_at = report.server;
  if (is_news(seen_, published_)) publish();
}

void NodeWatch::check() {
  const Targets targets = current_targets();
  // Otherwise the standbys could answer first, and a start would warn that there is no primary.
  const bool awaits_first_address =
      targets.is_resolving && monotonic_now() - created_at_ < std::chrono::seconds(1);
  if (targets.kept.address.empty()) return awaits_first_address ? next_.arm(kOften) : unresolved();
  // that is the check, and says when the next one is due
  if (kept_.connecting() || fresh_.connecting()) return;
  kept_.is_established() ? fresh_.ask(targets.fresh) : kept_.ask(targets.kept);
}

// A name server that does not answer is no verdict: the address that was known last goes on being
// used, if there was one.
void NodeWatch::unresolved() {
  seen_.answer = shmem::Answer::Unresolved;
  seen_.text.assign(answer_text(seen_.answer));
  publish();
  next_.arm(kOften);
}

void NodeWatch::kept_answered(const ProbeAnswer& answer) {
  const bool good = answer.answer == shmem::Answer::Ok;
  late_ = false;
  second_check_.disarm();
  note_address(answer);
  if (good) {
    store_role_and_position(answer);
    seen_.storage_wait_ms =
        storage_.checked(answer.facts.waits_for_storage, seen_.lsn, seen_.asked_at_ms);
    store_replay_obstacle();
    store_blocked_replay(answer);
    publish_lock_waits(answer);
    store_lazy_commits(answer);
    store_receiver(answer);
    if (seen_.streams && answer.timeline != 0)
      seen_.add_standby({seen_.started_at, seen_.system, answer.timeline, true});
    count_servers(answer);
    log_query_errors(answer.errors);
  }
  owner_.told(answer, seen_);
  if (auto full = std::exchange(full_, std::nullopt); full && good && !answer.fresh) {
    if (has_room(answer.taken, answer.max_connections, answer.reserved_connections)) {
      full->answer = shmem::Answer::BadCredentials;
      full->text = "a CONNECTION LIMIT of its role or database is reached";
    }
    return learn(Kept::Answers, &*full);
  }
  if (answer.fresh) return learn(good ? Kept::Answers : Kept::None, &answer);
  if (good) return learn(Kept::Answers, nullptr);
  if (fresh_at_ < answer.asked) last_fresh_ = shmem::Answer::None;
  learn(Kept::Silent, nullptr, answer.asked);
  check_soon();
}

void NodeWatch::store_role_and_position(const ProbeAnswer& answer) {
  const bool writable = answer.in_recovery == 0;
  const bool same_role = answer.in_recovery == seen_.in_recovery;
  const bool same_history = same_role && answer.timeline == seen_.timeline &&
                            answer.lsn >= seen_.replication.confirmed_lsn;
  const std::uint64_t confirmed_before = same_history ? seen_.replication.confirmed_lsn : 0;
  // A standby whose primary is gone reports no timeline, but has what it had.
  if (answer.timeline != 0 || !same_role) seen_.timeline = answer.timeline;
  seen_.timeline_may_be_higher =
      answer.timeline == 0 && (seen_.timeline == 0 || seen_.timeline_may_be_higher);
  if (seen_.timeline == 0) seen_.timeline = answer.least_timeline;
  // Without pg_stat_wal_receiver, a standby's next timeline would go unnoticed.
  if (!writable && answer.receiver_pid < 0) seen_.timeline = 0;
  if (answer.fresh || answer.system != 0) seen_.system = answer.system;
  const bool is_new_postmaster =
      answer.started_at != 0 && seen_.started_at != 0 && answer.started_at != seen_.started_at;
  if (is_new_postmaster) seen_.gone_at_ms = now_ms();
  if (answer.fresh || answer.started_at != 0) seen_.started_at = answer.started_at;
  if (answer.started_at != 0) {
    seen_.forwarded =
        is_forwarded(answer.address, seen_.port, answer.server_address, answer.server_port);
    sightings_.add(answer.started_at, now_ms());
  }
  seen_.asked_at_ms = monotonic_milliseconds(answer.asked);
  seen_.in_recovery = static_cast<std::int8_t>(answer.in_recovery);
  // The primary's last known position limits what a failover may lose, so an error keeps it.
  const bool keeps_position = answer.lsn == 0 && writable && same_role;
  if (answer.lsn != seen_.lsn && !keeps_position) {
    seen_.lsn = answer.lsn;
    seen_.lsn_moved_at_ms = monotonic_milliseconds(answer.answered);
  }
  seen_.insert_lsn = answer.insert_lsn;
  seen_.promoted_at_lsn = writable ? answer.facts.replayed : 0;
  if (answer.max_connections > 0) {
    seen_.max_connections = answer.max_connections;
    seen_.synchronous = !answer.facts.synchronous_list.view().empty();
    seen_.replication = answer.facts;
    seen_.replication.confirmed_lsn = std::max(confirmed_before, answer.facts.confirmed_lsn);
  }
}

void NodeWatch::store_replay_obstacle() {
  if (seen_.in_recovery != 1) return;
  const std::string obstacle =
      replay_obstacle(seen_, writable_others(observations_, node_, owner_.policy().node_count));
  seen_.replication.replay_obstacle.assign(obstacle);
  seen_.replication.has_low_parameter = !obstacle.empty() && obstacle != kUnexplainedPause;
}

void NodeWatch::store_blocked_replay(const ProbeAnswer& answer) {
  const bool is_blocked = replay_.checked(answer.replay_waits, answer.facts.replayed, answer.asked);
  seen_.blocked_replay = is_blocked ? answer.blocked_replay : shmem::BlockedReplay{};
  seen_.blocked_replay.active = is_blocked;
  if (replay_.waits()) second_look_.arm(ReplayWatch::kPatience);
}

// The list of waits is expensive, so a check asks for it only after one that has seen a wait.
void NodeWatch::publish_lock_waits(const ProbeAnswer& answer) {
  const bool had_waits =
      std::exchange(has_lock_waits_, answer.has_lock_waits && answer.in_recovery == 0);
  if (has_lock_waits_ && !had_waits) return second_look_.arm(Milliseconds::zero());
  shmem::LockWaits waits;
  if (has_lock_waits_ && answer.lock_sessions) waits = follow_lock_chains(*answer.lock_sessions);
  waits.checked_at_ms = monotonic_milliseconds(answer.asked);
  observations_.lock_waits.publish(node_, waits);
  if (!had_waits) return;
  ++observations_.lock_wait_changes;
  context_.wake_children();
  // The pools depend on each new waiter for a table: see child/pool/lock_queues.h.
  if (waits.longest.is_for_table) second_look_.arm(Milliseconds(shmem::LockWaits::kShortestMs));
}

void NodeWatch::store_lazy_commits(const ProbeAnswer& answer) {
  if (answer.server_time == 0) return;
  const std::int64_t reset_before = lazy_commits_.period().to;
  seen_.replication.lazy_commits.assign(lazy_commits_.update(
      answer.facts.lazy_commits.view(), answer.server_time, answer.has_lazy_logins));
  // The check's own connection can have that setting too.
  const bool was_reset = reset_before == 0 && lazy_commits_.period().to != 0;
  if (was_reset) reconnect_.arm(Milliseconds::zero());
}

void NodeWatch::store_receiver(const ProbeAnswer& answer) {
  const std::int32_t pid = answer.receiver_pid;
  const std::int32_t before = std::exchange(receiver_pid_, pid);
  seen_.streams = pid > 0;
  if (seen_.streams) {
    seen_.receiver = pid == before ? shmem::Receiver::Steady : shmem::Receiver::New;
  } else {
    seen_.receiver = pid == 0 ? shmem::Receiver::None : shmem::Receiver::Unknown;
  }
  if (seen_.receiver == shmem::Receiver::New) second_look_.arm(kSecondLook);
  if (seen_.receiver != shmem::Receiver::None) {
    seen_.disconnected_at_ms = 0;
  } else if (seen_.disconnected_at_ms == 0) {
    seen_.disconnected_at_ms = monotonic_milliseconds(answer.answered);
  }
  seen_.restores = answer.restores;
  seen_.segment_bytes = answer.segment_bytes;
}

void NodeWatch::count_servers(const ProbeAnswer& answer) {
  servers_.checked(seen_.started_at, monotonic_milliseconds(answer.asked),
                   monotonic_milliseconds(answer.answered));
  const bool several = servers_.has_several(now_ms());
  seen_.several_servers = several && answer.in_recovery == 1;
  if (several && answer.in_recovery == 0) servers_ = {};
}

// The persistent connection moves to the server that a new one has found, if the rule for all
// connections says so. The children then follow the node table.
void NodeWatch::follow_address(const Sighting& found) {
  const Policy policy = owner_.policy();
  sightings_.add(found.id, now_ms());
  if (found.in_recovery && found.timeline != 0) seen_.add_standby(found);
  seen_.balances = sightings_.balances(now_ms());
  if (policy.address_period == Milliseconds::zero() && policy.purpose != Purpose::Reader) return;
  const Sighting own = seen_.endpoint().server;
  const bool may_follow_better = policy.not_following && found.id != 0 && found.id != own.id;
  const Standing standing = standing_of(own, {found, true, seen_.balances}, policy.purpose);
  if (!kept_.is_established() || (standing == Standing::Current && !may_follow_better)) return;
  log::info("node {}: its address now leads to another server, {}; the earlier one is {}", node_,
            describe(found), describe(own));
  kept_.close();
  late_ = false;
  servers_ = {};
  reconnect_.arm(Milliseconds::zero());
}

// For a node that is up.
std::string_view NodeWatch::warning() const {
  if (seen_.balances && seen_.in_recovery == 0) return "its address leads to several servers";
  if (seen_.several_servers)
    return "its address leads to several servers; the lag shown is that of one of them";
  return query_errors_.empty() ? std::string_view() : query_errors_.front();
}

void NodeWatch::log_query_errors(const std::vector<std::string>& errors) {
  for (const std::string& error : errors) {
    if (std::ranges::count(query_errors_, error) == 0) log::warning("node {}: {}", node_, error);
  }
  query_errors_ = errors;
  seen_.failed_queries = static_cast<std::int32_t>(errors.size());
}

void NodeWatch::fresh_answered(const ProbeAnswer& answer) {
  note_address(answer);
  servers_.sighted(answer.sighting.id, monotonic_milliseconds(answer.asked),
                   monotonic_milliseconds(monotonic_now()));
  follow_address(answer.sighting);
  const bool answers = kept_.idle() || (kept_.unanswered_since() && !late_);
  if (answers && answer.answer == shmem::Answer::Saturated) {
    full_ = answer;
    return look();
  }
  learn(answers ? Kept::Answers : late_ ? Kept::Late : Kept::None, &answer);
}

void NodeWatch::learn(Kept kept, const ProbeAnswer* fresh, std::optional<Monotonic> asked) {
  if (fresh != nullptr) {
    if (fresh->tls_failed && !last_text_.starts_with("TLS failed"))
      log::warning("node {}: health check: {}; the server is running, so this causes no failover",
                   node_, fresh->text);
    if (fresh->answer == shmem::Answer::Ok)
      seen_.certificate_expires_at = fresh->certificate_expires_at;
    if (fresh->answer == shmem::Answer::Ok) context_.mapping->status().has_logged_in = true;
    seen_.tls_failed = fresh->tls_failed;
    last_fresh_ = fresh->answer;
    last_text_ = fresh->text;
    fresh_at_ = loop_.now();
  }
  const Finding finding = find(kept, last_fresh_);
  Policy policy = owner_.policy();
  // nobody else can take its place: waiting would help no one
  if (seen_.in_recovery == 0) policy.rules.rise = 1;
  const NodeHealth before = health_;
  // While it is down only new connections count, which come at their pace.
  if (fresh != nullptr || !is_good(finding) || health_.belief != shmem::Belief::Down) {
    const Monotonic since = fresh != nullptr ? fresh->begun : asked.value_or(loop_.now());
    health_ = judge(before, finding, policy.rules, now_ms(), monotonic_milliseconds(since));
  }
  note_postmaster(finding);
  if (fresh != nullptr) {
    tally_.tried(monotonic_milliseconds(fresh->begun), is_good(finding),
                 health_.belief == shmem::Belief::Down, now_ms(), epoch_seconds(wall_now()));
    observations_.checks.publish(node_, tally_.counts());
  }

  seen_.belief = health_.belief;
  seen_.saturated =
      health_.finding == Finding::Full ||
      (health_.belief == shmem::Belief::Doubtful && health_.finding == Finding::Closed);
  seen_.gone = health_.belief != shmem::Belief::Up && ended_all(health_.finding);
  if (seen_.gone || health_.belief == shmem::Belief::Down) { // it may return in another role
    seen_.reported_in_recovery = -1;
    seen_.reported_started_at = 0;
    reports_since_ms_ = now_ms();
  }
  if (fresh != nullptr) {
    seen_.answer = fresh->answer;
  } else if (kept == Kept::Silent) {
    seen_.answer = shmem::Answer::Silent;
  } else if (finding == Finding::Good && last_fresh_ == shmem::Answer::None) {
    seen_.answer = shmem::Answer::Ok;
  }
  if (before.belief != health_.belief || before.finding != health_.finding)
    seen_.text.assign(evidence(health_, policy.rules, now_ms()));
  seen_.refuses_check_user =
      health_.finding == Finding::Good && last_fresh_ == shmem::Answer::BadCredentials;
  if (health_.finding == Finding::Good && health_.belief == shmem::Belief::Up) {
    if (last_fresh_ == shmem::Answer::BadCredentials || last_fresh_ == shmem::Answer::Error) {
      seen_.text.assign(fmt::format("{}: {}", answer_text(last_fresh_), last_text_));
    } else {
      seen_.text.assign(warning());
    }
  }
  if (seen_.gone) seen_.storage_wait_ms = 0;
  if (policy.stall_timeout_ms > 0 && seen_.storage_stalled() &&
      seen_.storage_wait_ms >= policy.stall_timeout_ms) {
    seen_.belief = shmem::Belief::Down;
    seen_.text.assign("its storage has stalled for longer than promote_stall_timeout");
  }
  publish();

  // A server that shuts down in its "smart" way waits for its last client to leave.
  if (finding == Finding::Starting && kept_.idle()) kept_.close();
  if (seen_.forwarded) policy.times.address_period = policy.address_period;
  if (fresh != nullptr) next_.arm(until_next_check(health_, kept_.is_established(), policy.times));
}

// The children use these times to tell why a connection has ended.
void NodeWatch::note_postmaster(Finding finding) {
  if (kept_.take_crash_warning() || finding == Finding::Starting) seen_.crashed_at_ms = now_ms();
  if (is_good(finding) || finding == Finding::Starting) seen_.alive_at_ms = now_ms();
  // A crash also breaks off the logins that are under way, so one invalid response proves nothing.
  const bool stays_away = health_.belief == shmem::Belief::Down &&
                          (finding == Finding::Silent || finding == Finding::Garbled);
  if (finding == Finding::Refused || stays_away) seen_.gone_at_ms = now_ms();
}

void NodeWatch::publish() {
  observations_.publish(node_, seen_);
  const bool news = is_news(seen_, published_);
  published_ = seen_;
  if (news) context_.wake_parent();
}

} // namespace weir::health
