#include "child/pool/pool_shares.h"

#include <algorithm>
#include <functional>
#include <map>

#include "common/base/log.h"

namespace weir::child {
namespace {

using Among = UsageCounts::Among;

// Each call keeps a part of the pool free for other statements a little longer. So one stray
// statement delays a batch job only briefly, while a steady application is protected.
constexpr Milliseconds kCreditPerCall{500};
constexpr Milliseconds kLongestCredit{1500};
// A call that had to wait shows that the reserve was missing, and earns that time too.
constexpr Milliseconds kLongestWaitCredit{10'000};
// The children take turns by the age of their deferred calls, but not for less than this.
constexpr Milliseconds kTurnTolerance{100};
// A statement is reported as filling its pool when its calls wait this long.
constexpr Milliseconds kReportAfter{500};
// After this wait, transactions that are all idle do not hold back another one.
constexpr Milliseconds kIdlePatience{200};
constexpr Milliseconds kRefreshPeriod{250};

} // namespace

std::uint64_t PoolShares::pool_key(BackendGroup& group) const {
  if (group.share.key == 0) {
    const std::hash<std::string> hash;
    const std::uint64_t database = usage_.key_of(0, hash(group.key.target.database));
    group.share.key = usage_.key_of(usage_.key_of(database, hash(group.key.target.user)),
                                    static_cast<std::uint64_t>(group.key.node));
  }
  return group.share.key;
}

void PoolShares::note_use(BackendGroup& group, const AcquireRequest& request,
                          Monotonic::duration waited) {
  if (request.statement.fingerprint == 0) return;
  const auto extra = std::min<Monotonic::duration>(waited, kLongestWaitCredit);
  usage_.note_user(pool_key(group), request.statement.fingerprint, kCreditPerCall + extra,
                   kLongestCredit + extra);
}

std::int32_t PoolShares::capacity(BackendGroup& group) {
  if (now() - group.share.capacity_at < kRefreshPeriod) return group.share.capacity;
  if (const std::optional<std::int32_t> reachable = leases_.capacity(group)) {
    group.share.capacity = *reachable;
    group.share.capacity_at = now();
  }
  return std::min(group.share.capacity, group.limits.pool_size);
}

// Even with as many connections in every child, the statement would hold only half of the pool.
// That saves reading the other children's counts.
bool PoolShares::is_small_part(const BackendGroup& group, const UsageCounts::Hold& hold) const {
  const config::Config& config = services_.runtime.config();
  const ledger::Limits& limits = group.limits;
  const std::int64_t twice = 2 * std::int64_t{usage_.own_count(hold)};
  const std::int64_t capacity =
      std::min({group.share.capacity, limits.pool_size, limits.database, limits.user, limits.node});
  return UsageCounts::is_quick(hold) && twice * config.num_init_children <= capacity &&
         (config.max_pool <= 0 || twice <= config.max_pool);
}

// For one child, the capacity is max_pool.
PoolUsage PoolShares::usage_of(BackendGroup& group, std::uint64_t statement, Among among) {
  const UsageCounts::Sum pool = usage_.sum(pool_key(group), among);
  const UsageCounts::Sum own = usage_.sum(statement, among);
  return {.capacity =
              among == Among::AllChildren ? capacity(group) : services_.runtime.config().max_pool,
          .busy = pool.count,
          .slow = pool.slow_count,
          .own = own.count,
          .own_unchecked = own.quick_elsewhere,
          .turns_over = usage_.turns_over(statement)};
}

std::optional<UsageCounts::Hold> PoolShares::admit(BackendGroup& group,
                                                   const AcquireRequest& request, Monotonic since,
                                                   Place place) {
  if (request.statement.fingerprint == 0) return UsageCounts::Hold();
  const config::Config& config = services_.runtime.config();
  // A session that holds a connection must not wait for other sessions (rule 12), and a read that
  // may not wait would move to the primary.
  const bool is_exempt = !config.fair_pool_sharing || request.holds_another || !request.may_wait;
  if (!is_exempt && place == Place::NotDeferred &&
      group.deferred.contains(request.statement.fingerprint))
    return std::nullopt;
  const std::uint64_t statement = statement_key(group, request.statement.fingerprint);
  UsageCounts::Hold hold = usage_.hold(statement, pool_key(group));
  // On a node that is failing, the request must reach the queue to learn that.
  const bool has_no_share = is_exempt || !hold || !services_.cluster.node_accepts(group.key.node);
  const auto is_harmless = [&] {
    return usage_.prove_quick(hold, since) ||
           (place == Place::NotDeferred && is_small_part(group, hold));
  };
  const auto is_alone = [&] {
    return !usage_.has_other_users(pool_key(group), request.statement.fingerprint);
  };
  const bool is_unchecked = has_no_share || is_harmless() || is_alone();
  // Nothing limits how many of these return to the queue, so they must not count as connections.
  if (is_unchecked) return place == Place::FirstDeferred ? UsageCounts::Hold() : std::move(hold);
  if (usage_.is_deferred_elsewhere(statement, since - kTurnTolerance)) return std::nullopt;
  const UsageCounts::Sum own = usage_.sum(statement);
  if (own.count == 1) return hold; // always within the share, whatever the capacity is
  // Their clients may be waiting for this request, as with a nested transaction.
  const bool are_all_idle = own.count - own.idle_count == 1;
  if (are_all_idle && now() - since >= kIdlePatience) return hold;
  const bool fits =
      is_within_share(usage_of(group, statement, Among::AllChildren)) &&
      (config.max_pool <= 0 || is_within_share(usage_of(group, statement, Among::ThisChild)));
  return fits ? std::optional(std::move(hold)) : std::nullopt;
}

void PoolShares::publish_deferred(BackendGroup& group, std::uint64_t fingerprint,
                                  Monotonic first_since) {
  const std::uint64_t statement = statement_key(group, fingerprint);
  if (first_since != Monotonic{}) usage_.note_slow(pool_key(group), statement);
  // A call that max_pool holds back could not use the turn that another child leaves to it.
  if (first_since != Monotonic{} && services_.runtime.config().max_pool > 0) {
    PoolUsage with_call = usage_of(group, statement, Among::ThisChild);
    ++with_call.own;
    ++with_call.busy;
    ++with_call.slow;
    if (!is_within_share(with_call)) first_since = {};
  }
  usage_.set_deferred(statement, first_since);
}

const PoolShares::Finding& PoolShares::examine(BackendGroup& group, const PoolStatement& waiting,
                                               WaitsFor reason) {
  const std::uint64_t statement = statement_key(group, waiting.fingerprint);
  Finding& last = last_finding_;
  if (last.statement == statement && last.reason == reason && last.at == now()) return last;
  PoolUsage usage = usage_of(group, statement, Among::AllChildren);
  if (!dominates(usage, reason) && services_.runtime.config().max_pool > 0)
    usage = usage_of(group, statement, Among::ThisChild);
  last = {statement, reason, now(), usage, dominates(usage, reason)};
  if (last.dominates) last.culprit = find_culprit(statement, waiting);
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
  const process::RoleContext& context = services_.runtime.context();
  shmem::Observation seen;
  const bool can_check =
      context.mapping->observations().read(node, seen) && seen.answer == shmem::Answer::Ok;
  if (!can_check || seen.asked_at_ms >= monotonic_milliseconds(since)) return true;
  if (now() - group.share.checked_at >= kRefreshPeriod) {
    group.share.checked_at = now();
    context.mapping->looks().add(node);
    context.wakes->at(process::RoleContext::kHealthWake).notify();
  }
  return false;
}

std::optional<AcquireFailure> PoolShares::review(BackendGroup& group,
                                                 BackendGroup::Waiting& waiting, WaitsFor reason) {
  AcquireRequest& request = waiting.request;
  const config::Config& config = services_.runtime.config();
  const Milliseconds timeout(config.overload_wait_timeout);
  const Monotonic since = std::max(waiting.since, group.share.resumed_at);
  const bool is_overdue = timeout.count() > 0 && now() - since >= timeout;
  const bool would_move = request.has_alternative && request.deadline <= now();
  const bool needs_review = is_overdue || would_move || now() - since >= kReportAfter;
  // A request with a hold has been admitted, and is about to get its connection.
  const bool is_excess = !waiting.hold && !waiting.no_room && !request.holds_another;
  if (!needs_review || request.statement.fingerprint == 0 || !is_serving(group))
    return std::nullopt;

  const Finding& found = examine(group, request.statement, reason);
  if (would_move && config.fair_pool_sharing && (found.dominates || reason == WaitsFor::Share))
    request.deadline = std::min(request.last_deadline, now() + kRefreshPeriod);
  // A burst of a new read chooses its node again. The lookup has probably answered by now.
  if (request.statement.may_be_read && config.fair_pool_sharing && found.dominates)
    return AcquireFailure{.kind = AcquireFailure::Kind::Timeout, .login = {}};
  if (found.culprit == 0 || !is_excess) return std::nullopt;
  report(group, found.culprit, found.usage);
  if (!is_overdue || found.culprit != request.statement.fingerprint) return std::nullopt;
  const Monotonic::duration overdue_for = usage_.note_overdue(found.statement);
  if (!is_overload(timeout, usage_.usual_hold(found.statement), overdue_for) ||
      !has_answered_since(group, since))
    return std::nullopt;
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

void PoolShares::report(BackendGroup& group, std::uint64_t fingerprint, const PoolUsage& usage) {
  if (now() - group.share.reported_at < kRefreshPeriod) return;
  group.share.reported_at = now();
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

} // namespace weir::child
