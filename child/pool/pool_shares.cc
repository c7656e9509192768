#include "child/pool/pool_shares.h"

#include <algorithm>
#include <map>
#include <utility>

#include "common/base/log.h"

namespace weir::child {
namespace {

using Among = UsageCounts::Among;

// The children take turns by the age of their deferred calls. A turn moves a connection, so they
// do not take one for less than this.
constexpr Milliseconds kTurnTolerance{50};
// A statement is reported as filling its pool when its calls wait this long.
constexpr Milliseconds kReportAfter{500};
// For this long, a statement that was alone does not read the other children's rows again.
constexpr Milliseconds kAloneRecheck{10};
constexpr Milliseconds kRefreshPeriod{250};

} // namespace

std::uint64_t PoolShares::pool_key(BackendGroup& group) const {
  if (group.share.key == 0)
    group.share.key =
        usage_.key_of_pool(group.key.target.database, group.key.target.user, group.key.node);
  return group.share.key;
}

UsageCounts::Hold PoolShares::on_request(BackendGroup& group, const AcquireRequest& request) {
  UsageCounts::Hold hold;
  usage_.add_pool(hold, pool_key(group));
  if (request.statement.fingerprint != 0)
    usage_.note_user(pool_key(group), request.statement.fingerprint);
  return hold;
}

std::int32_t PoolShares::capacity(BackendGroup& group) {
  if (now() - group.share.capacity_at < kRefreshPeriod) return group.share.capacity;
  if (const std::optional<std::int32_t> reachable = leases_.capacity(group)) {
    group.share.capacity = *reachable;
    group.share.capacity_at = now();
  }
  return std::min(group.share.capacity, group.limits.pool_size);
}

bool PoolShares::has_share(const BackendGroup& group, const AcquireRequest& request) const {
  // A session that holds a connection must not wait for other sessions (rule 12), and a read that
  // may not wait would move to the primary.
  const bool may_be_deferred = request.may_wait && !request.finishes_work;
  // On a node that is failing, the request must reach the queue to learn that.
  return services_.runtime.config().fair_pool_sharing && may_be_deferred &&
         services_.cluster.node_accepts(group.key.node);
}

bool PoolShares::is_alone(BackendGroup& group, std::uint64_t fingerprint) {
  if (group.share.alone == fingerprint && now() - group.share.alone_at < kAloneRecheck) return true;
  if (now() - usage_.last_other_use(pool_key(group), fingerprint) < kAloneAfter) return false;
  group.share.alone = fingerprint;
  group.share.alone_at = now();
  return true;
}

// For one child, the capacity is max_pool.
PoolUsage PoolShares::usage_of(BackendGroup& group, std::uint64_t statement, Among among) {
  const UsageCounts::Sum pool = usage_.sum(pool_key(group), among);
  return {.capacity =
              among == Among::AllChildren ? capacity(group) : services_.runtime.config().max_pool,
          .demand = pool.count,
          .own = usage_.sum(statement, among).count,
          .idle = pool.idle,
          .pinned = pool.pinned,
          .reserve = services_.runtime.config().fair_pool_reserve};
}

std::int64_t PoolShares::room_in_child(BackendGroup& group, std::uint64_t statement,
                                       Monotonic since) {
  if (services_.runtime.config().max_pool <= 0) return INT64_MAX;
  return room_for(usage_of(group, statement, Among::ThisChild), now() - since);
}

// The extra connections of a pool with a lock queue are for those that would not join it.
std::int64_t PoolShares::most_for_waiter(BackendGroup& group, const PoolStatement& statement) {
  const std::int64_t size = capacity(group);
  return statement.does_work ? size : size + extra_for_openers(size, leases_.extra(group));
}

PoolShares::Verdict PoolShares::admit(BackendGroup& group, const AcquireRequest& request,
                                      Monotonic since, UsageCounts::Hold& hold) {
  usage_.add_pool(hold, pool_key(group));
  const std::uint64_t fingerprint = request.statement.fingerprint;
  if (fingerprint == 0) return Verdict::NoShare;
  const std::uint64_t statement = statement_key(group, fingerprint);
  usage_.add_statement(hold, statement);
  if (!hold.has_statement() || !has_share(group, request)) return Verdict::NoShare;
  const bool would_wait = locks_.would_wait(group, request.statement);
  if (would_wait && usage_.sum(pool_key(group)).count > most_for_waiter(group, request.statement)) {
    hold.reset();
    return Verdict::Over;
  }
  if (!request.statement.does_work || is_alone(group, fingerprint))
    return would_wait ? Verdict::Within : Verdict::NoShare;
  // The counts include this request, so a room of 0 is enough.
  if (room_in_child(group, statement, since) >= 0) {
    PoolUsage usage = usage_of(group, statement, Among::AllChildren);
    const Milliseconds extra_after(group.limits.reserve_after_ms);
    if (extra_after.count() > 0 && now() - since >= extra_after)
      usage.capacity += group.limits.reserve_pool_size;
    const std::int64_t room = room_for(usage, now() - since);
    if (room >= 0) {
      const UsageCounts::Ahead ahead = usage_.deferred_before(statement, since - kTurnTolerance);
      if (room >= ahead.children) return Verdict::Within;
      hold.reset(); // before that child counts
      services_.runtime.wake_child(ahead.oldest);
    }
  }
  hold.reset();
  return Verdict::Over;
}

void PoolShares::publish_deferred(BackendGroup& group, std::uint64_t fingerprint,
                                  Monotonic first_since) {
  const std::uint64_t statement = statement_key(group, fingerprint);
  // A call that max_pool holds back could not use the turn that another child leaves to it.
  if (first_since != Monotonic{} && room_in_child(group, statement, first_since) <= 0)
    first_since = {};
  usage_.set_deferred(statement, first_since);
}

const PoolShares::Finding& PoolShares::examine(BackendGroup& group, const PoolStatement& waiting) {
  const std::uint64_t statement = statement_key(group, waiting.fingerprint);
  Finding& last = last_finding_;
  if (last.statement == statement && last.at == now()) return last;
  usage_.note_user(pool_key(group), waiting.fingerprint); // it still asks for a connection
  Among among = Among::AllChildren;
  if (services_.runtime.config().max_pool > 0 && !fills_pool(usage_of(group, statement, among)))
    among = Among::ThisChild;
  last = {.statement = statement,
          .at = now(),
          .usage = usage_of(group, statement, among),
          .finished = usage_.sum(statement).finished,
          .last_other_use = usage_.last_other_use(pool_key(group), waiting.fingerprint)};
  if (fills_pool(last.usage)) last.culprit = find_culprit(statement, waiting);
  return last;
}

// Otherwise the request waits for PAUSE, a drain, a change of the primary or a server's slot.
bool PoolShares::is_serving(const BackendGroup& group) const {
  const int node = group.key.node;
  if (group.held || now() < group.saturated_until || !services_.cluster.node_accepts(node))
    return false;
  const shmem::NodeView& nodes = services_.cluster.nodes();
  const bool is_held = nodes.held && node == nodes.primary;
  return node == shmem::kDirectNode || (!is_held && !nodes.at(node).drain.active());
}

// A server that has lost power looks like a slow statement until a health check notices.
bool PoolShares::has_answered_since(BackendGroup& group, Monotonic since) {
  const int node = group.key.node;
  if (node == shmem::kDirectNode || group.share.answered_at > since) return true;
  const shmem::Observation seen = services_.cluster.observation(node);
  const bool can_check = seen.answer == shmem::Answer::Ok;
  if (!can_check || seen.asked_at_ms >= monotonic_milliseconds(since)) return true;
  services_.cluster.request_check(node);
  return false;
}

std::optional<AcquireFailure> PoolShares::review(BackendGroup& group,
                                                 BackendGroup::Waiting& waiting) {
  const AcquireRequest& request = waiting.request;
  const config::Config& config = services_.runtime.config();
  const Milliseconds timeout(config.overload_wait_timeout);
  const Monotonic since = std::max(waiting.since, group.share.resumed_at);
  const bool is_overdue = timeout.count() > 0 && now() - since >= timeout;
  const bool is_due = is_overdue || now() - since >= kReportAfter;
  const bool needs_count = timeout.count() > 0 && !waiting.finished_before;
  if (!(is_due || needs_count) || request.statement.fingerprint == 0 || !is_serving(group))
    return std::nullopt;

  const Finding& found = examine(group, request.statement);
  const std::uint32_t finished_before = waiting.finished_before.value_or(found.finished);
  waiting.finished_before = finished_before;
  if (!is_due || !fills_pool(found.usage)) return std::nullopt;
  // A burst of a new read chooses its node again. The lookup has probably answered by now.
  if (request.statement.may_be_read && config.fair_pool_sharing)
    return AcquireFailure{.kind = AcquireFailure::Kind::Timeout, .login = {}};
  // A request whose hold has a statement has been admitted, and is about to get its connection.
  const bool is_excess =
      !waiting.hold.has_statement() && !waiting.no_room && !request.finishes_work;
  if (found.culprit == 0 || !is_excess) return std::nullopt;
  report(group, found.culprit, found.usage, since);
  const bool is_culprit = found.culprit == request.statement.fingerprint;
  const bool is_beside_others = found.last_other_use >= since;
  if (!is_overdue || !is_culprit || !is_beside_others) return std::nullopt;
  const auto finished = static_cast<std::int32_t>(found.finished - finished_before);
  if (!is_overload(found.usage, finished) || !has_answered_since(group, since)) return std::nullopt;
  return AcquireFailure{.kind = AcquireFailure::Kind::Overload,
                        .login = {},
                        .overload = {found.culprit, found.usage.own, found.usage.capacity}};
}

// Transactions count as their first statement, but a later one may be the slow one.
std::uint64_t PoolShares::find_culprit(std::uint64_t statement,
                                       const PoolStatement& waiting) const {
  constexpr Milliseconds kLongRun{100};
  std::size_t held = 0;
  std::size_t most = 0;
  std::uint64_t commonest = 0;
  std::map<std::uint64_t, std::size_t> counts;
  for (const Backend* backend : services_.backend_rows.backends()) {
    if (backend == nullptr || !backend->hold.is_for(statement)) continue;
    ++held;
    const bool runs_long = backend->running != 0 && now() - backend->sent_at >= kLongRun;
    if (runs_long && ++counts[backend->running] > most) {
      commonest = backend->running;
      ++most;
    }
  }
  constexpr std::size_t kLargePart = 3;
  if (most > 0 && most * kLargePart >= held) return commonest;
  return waiting.does_work ? waiting.fingerprint : 0;
}

void PoolShares::report(BackendGroup& group, std::uint64_t fingerprint, const PoolUsage& usage,
                        Monotonic since) {
  if (usage.capacity <= 0) return; // a limit blocks the pool, and not the statement
  if (now() - group.share.reported_at < kRefreshPeriod) return;
  // overload_wait_timeout may end each wait before a health check has seen its cause.
  if (now() - std::exchange(group.share.reported_at, now()) > kAloneAfter)
    group.share.filled_at = since;
  if (locks_.may_be_victim(group, fingerprint, group.share.filled_at)) return;
  shmem::PoolFiller filler;
  filler.seen_at_ms = monotonic_milliseconds(now());
  filler.fingerprint = fingerprint;
  filler.connections = static_cast<std::int32_t>(usage.own);
  filler.capacity = static_cast<std::int32_t>(usage.capacity);
  filler.database.assign(group.key.target.database);
  filler.user.assign(group.key.target.user);
  usage_.publish(pool_key(group), filler);
  if (!warnings_.happened(now())) return;
  log::warning("statement {:016x} holds {} of the {} server connections of user \"{}\" to database "
               "\"{}\", and more of its calls are waiting; see SHOW ACTIVITY",
               fingerprint, usage.own, usage.capacity, group.key.target.user,
               group.key.target.database);
}

// Listeners stay for hours, so the pool's other clients would all wait until they time out.
void PoolShares::report_listeners(BackendGroup& group) {
  constexpr std::chrono::minutes kLeastGap{1};
  std::optional<Monotonic>& reported_at = group.share.listeners_reported_at;
  if (reported_at && now() - *reported_at < kLeastGap) return;
  // Of two children that each add a listener, at least one must see both.
  std::atomic_thread_fence(std::memory_order_seq_cst);
  const std::int32_t listeners = holders(group)[static_cast<std::size_t>(admin::Pin::Listen)];
  if (listeners == 0 || listeners < capacity(group)) return;
  reported_at = now();
  log::warning("clients that have run LISTEN hold all {} server connections of user \"{}\" to "
               "database \"{}\", so other clients must wait; {}",
               listeners, group.key.target.user, group.key.target.database,
               services_.runtime.config().shared_listen
                   ? "shared_listen does not cover these listeners, so enlarge the pool"
                   : "set shared_listen = on and let the listeners reconnect, or enlarge the pool");
}

} // namespace weir::child
