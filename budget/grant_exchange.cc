#include "budget/grant_exchange.h"

#include "common/base/log.h"

namespace weir::budget {
namespace {

using etcd::KvAnswer;
using etcd::KvStatus;
using etcd::RangeAnswer;

constexpr Milliseconds kLeaseTtl{3000};
constexpr Milliseconds kRenewEvery{500};

// Whether a request may start now. If so, it counts as started.
bool start_due(bool& running, Monotonic& last, Milliseconds period) {
  if (running || monotonic_now() - last < period) return false;
  last = monotonic_now();
  return running = true;
}

} // namespace

void StoreProblem::note(const std::string& problem) {
  if (!std::exchange(logged_, true)) log::warning("budget: {}", problem);
}

GrantExchange::GrantExchange(etcd::Kv& store, std::string prefix, std::string proxy,
                             std::function<void()> on_grant)
    : store_(store), prefix_(std::move(prefix)), proxy_(std::move(proxy)),
      on_grant_(std::move(on_grant)), lease_(store, {kLeaseTtl, kRenewEvery, kStoreLimit}) {}

bool GrantExchange::has_leader() const {
  return !leader_.empty() && monotonic_now() - leader_seen_ < kLeaseTtl;
}

bool GrantExchange::succeeded(const KvAnswer& answer) {
  if (answer.status == KvStatus::LeaseGone) lease_.forget();
  if (!answer.ok() && answer.status != KvStatus::LeaseGone && !has_leader())
    unreachable_.note("this proxy uses its last grant and the free connections "
                      "of each server, because etcd is unavailable: " +
                      answer.message);
  return answer.ok();
}

void GrantExchange::update(const Report& report, bool urgent, bool may_lead) {
  renew_lease();
  if (lease_.id() == 0) return;
  send(report, urgent);
  read_grant();
  elect(may_lead);
}

void GrantExchange::renew_lease() {
  if (lease_.awaits_answer()) return;
  lease_.renew(monotonic_now(), [this, is_grant = lease_.id() == 0](const KvAnswer& answer) {
    if (succeeded(answer) && is_grant) sent_.reset();
  });
}

void GrantExchange::send(const Report& report, bool urgent) {
  // Each write is a revision that etcd must keep. An unchanged report is repeated in case it was
  // lost.
  Milliseconds period(report == sent_ ? 10'000 : 1000);
  if (urgent && report != sent_) period = Milliseconds(90);
  if (!sent_ || sent_->applied != report.applied) period = Milliseconds(40);
  if (!start_due(sending_, sent_at_, period)) return;
  sent_ = report;
  store_.commit({{}, {{prefix_ + "report/" + proxy_, encode(report), lease_.id()}}, {}},
                kStoreLimit, [this](const KvAnswer& answer) {
                  sending_ = false;
                  if (!succeeded(answer)) sent_.reset();
                });
}

void GrantExchange::read_grant() {
  if (std::exchange(reading_, true)) return;
  store_.get({prefix_ + "grant/" + proxy_, {}}, kStoreLimit, [this](const RangeAnswer& answer) {
    reading_ = false;
    if (!succeeded(answer) || answer.found.empty() || answer.found[0].modified == revision_) return;
    auto grant = decode_grant(answer.found[0].value);
    if (!grant)
      return unreadable_.note("the value of " + answer.found[0].key +
                              " in etcd is unreadable; the last grant stays in effect");
    unreadable_.clear();
    grant_ = *std::move(grant);
    revision_ = answer.found[0].modified;
    on_grant_();
  });
}

void GrantExchange::elect(bool may_lead) {
  if (!start_due(electing_, elected_at_, has_leader() ? kRenewEvery : Milliseconds(100))) return;
  const std::string key = prefix_ + "leader";
  store_.get({key, {}}, kStoreLimit, [this, key, may_lead](const RangeAnswer& answer) {
    electing_ = false;
    if (!succeeded(answer)) return;
    unreachable_.clear();
    // A value without a lease is not a proxy's, and would never expire.
    const etcd::KeyValue found = answer.found.empty() ? etcd::KeyValue() : answer.found[0];
    const std::string leader = found.lease != 0 ? found.value : "";
    if (std::exchange(leader_, leader) != leader && leader == proxy_)
      log::info("budget: this proxy is the leader");
    leader_seen_ = monotonic_now();
    etcd::Transaction change{{{key, etcd::Compare::What::Modified, found.modified}}, {}, {}};
    if (leader.empty() && may_lead && lease_.id() != 0)
      change.puts.push_back({key, proxy_, lease_.id()});
    if (leader == proxy_ && !may_lead) change.deletes.push_back({key, {}});
    if (!change.puts.empty() || !change.deletes.empty())
      store_.commit(std::move(change), kStoreLimit, [](const KvAnswer&) {});
  });
}

} // namespace weir::budget
