#include "watchdog/agreement/participant.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "watchdog/agreement/log_text.h"
#include "watchdog/agreement/member_checks.h"

namespace weir::watchdog {
namespace {

constexpr Milliseconds kLookEvery{1000};
constexpr Milliseconds kReadAgain{250};   // after one in vain
constexpr Milliseconds kLongestTurn{200}; // more than that does not pass between two ticks
constexpr Milliseconds kWriteAgain{20};   // when somebody else was quicker
constexpr Milliseconds kWriteLater{500};  // when the store does not take it
constexpr Milliseconds kFarewellIsRead{1200};
constexpr Milliseconds kLongDissent{5000};
constexpr Milliseconds kDissentCounts{60000};

Transaction put_if_unchanged(const Put& put, Revision modified) {
  return {{{put.key, Compare::What::Modified, modified}}, {put}, {}};
}

} // namespace

Participant::Participant(Kv& kv, ParticipantSettings settings, Owner owner)
    : kv_(kv), settings_(std::move(settings)), owner_(std::move(owner)),
      lease_(kv, {settings_.times.deadtime(), settings_.times.keep, settings_.times.patience()}),
      own_(settings_.record) {
  own_.pair = settings_.agreement.pair;
  own_.stretch_ms = settings_.times.stretch().count();
}

void Participant::restore(const Standing& standing) {
  lease_.adopt(standing.lease);
  lease_until_ = standing.lease_until;
  acknowledged_ = standing.acknowledged;
  term_ = standing.term;
  given_up_ = standing.given_up;
  address_wait_ = standing.address_wait;
  absent_holder_wait_ = standing.absent_holder_wait;
  waited_ = owner_.now();
}

void Participant::tick() {
  if (left_) return;
  const Monotonic now = owner_.now();
  if (started_at_ == Monotonic{}) started_at_ = now;
  keep_lease(now);
  look(now);
  settle_wishes(now);
  if (!old_member_refusal(cluster_).empty()) old_member_wait_ = settings_.times.ttl;
  look_at_leadership(now);
  wait_for_address(now);
  write(now);
}

void Participant::keep_lease(Monotonic now) {
  // Keep-alives need no login. A member that cannot read the store must still lose its lease.
  const bool cannot_read = lease_.id() != 0 && heard_ != Monotonic{} && !has_quorum();
  if (went_back_ || cannot_read) return;
  lease_.renew(now, [this, sent = now, is_grant = lease_.id() == 0](const LeaseAnswer& answer) {
    if (answer.ok()) {
      acknowledged_ = std::max(acknowledged_, sent);
      lease_until_ =
          std::max(lease_until_, lease_end(sent, answer.ttl, settings_.times) + stretch());
      lease_refusal_.clear();
      if (!is_grant && owner_.refreshed) owner_.refreshed();
    } else if (!is_grant && answer.status == KvStatus::LeaseGone) {
      lease_.restart();
      lease_until_ = {};
      term_ = 0;
      stale_ = true;
    } else if (is_grant && answer.status != KvStatus::Unknown && answer.message != lease_refusal_) {
      // Not through say(): each successful read resets its filter for repeated lines.
      lease_refusal_ = answer.message;
      owner_.say("watchdog: etcd refused to grant a lease: " + answer.message);
    }
    tick();
  });
}

void Participant::look(Monotonic now) {
  if (reading_ || (now < read_at_ && !(stale_ && answered_))) return;
  reading_ = true;
  stale_ = false;
  kv_.get(settings_.keys.state(), settings_.times.patience(),
          [this, sent = now](const RangeAnswer& answer) {
            reading_ = false;
            take_picture(answer, sent);
            tick();
          });
}

void Participant::take_picture(const RangeAnswer& answer, Monotonic sent) {
  const Monotonic now = owner_.now();
  if (answer.ok() && answer.revision < cluster_.revision) return outlive_store(now);
  went_back_.reset();
  answered_ = answer.ok();
  if (!answered_) {
    stale_ = true;
    read_at_ = now + kReadAgain;
    say(answer.status == KvStatus::Unknown ? "watchdog: etcd does not respond: " + answer.message
                                           : "watchdog: etcd returned an error: " + answer.message);
    return;
  }
  read_at_ = now + kLookEvery;
  heard_ = sent;
  cluster_ = read_cluster(settings_.keys, answer, cluster_);
  if (const std::string refusal = old_member_refusal(cluster_); !refusal.empty())
    say("watchdog: " + refusal);
  else if (!cluster_.damaged.empty())
    say("watchdog: etcd contains an unreadable value: " + cluster_.damaged.front());
  else
    say({});
  for (const auto& [id, member] : cluster_.members)
    stretches_[id] = Milliseconds(member.record.stretch_ms);
  if (cluster_.leader)
    free_since_.reset();
  else if (!free_since_)
    free_since_ = now;
  const bool ours = cluster_.leader && lease_.id() != 0 && cluster_.leader->lease == lease_.id();
  if (ours && cluster_.leader->term != term_) {
    term_ = cluster_.leader->term;
    address_wait_ = address_wait(cluster_.leader->clean, settings_.times);
    // The store may have lost its data before this start, and with it the lease of a holder.
    const bool has_long_rights = settings_.times.stretch() > Milliseconds::zero();
    absent_holder_wait_ = !cluster_.leader->clean && has_long_rights
                              ? std::chrono::ceil<Milliseconds>(started_at_ + longest_right() - now)
                              : Milliseconds::zero();
    waited_ = now;
    roster_.forget();
  }
  if (!ours) term_ = 0;
  // A member that has registered here holds no right from an earlier store.
  if (std::cmp_equal(cluster_.members.size() + cluster_.left.size(), settings_.keys.members))
    absent_holder_wait_ = Milliseconds::zero();
  note_dissent(now);
  watch();
  deliver();
  if (owner_.refreshed) owner_.refreshed();
}

// It was wiped, or restored from a snapshot. It is taken as it is once nobody can lead or hold the
// address by the old one.
void Participant::outlive_store(Monotonic now) {
  say("watchdog: etcd has lost data, as after a wipe or a restore; "
      "the members start again from its current contents");
  answered_ = false;
  stale_ = true;
  read_at_ = now + kReadAgain;
  if (!went_back_) went_back_ = now;
  lease_.forget();
  lease_until_ = {};
  term_ = given_up_ = 0;
  watch_.reset();
  if (now - *went_back_ >= longest_right()) cluster_ = {};
}

void Participant::note_dissent(Monotonic now) {
  dissent_.resize(own_.nodes.size());
  for (std::size_t node = 0; node < own_.nodes.size(); ++node) {
    Dissent& dissent = dissent_[node];
    if (own_.nodes[node].seen != Seen::Down) {
      dissent = {};
    } else if (count_votes(cluster_, static_cast<int>(node), settings_.agreement).up > 0) {
      dissent = {dissent.since == Monotonic{} ? now : dissent.since, now};
    }
  }
}

// Who was outvoted for long is not right just because the others are being restarted.
bool Participant::was_outvoted(const Decision& decision, Monotonic now) const {
  const auto node = static_cast<std::size_t>(decision.node);
  if (decision.what != What::Down || cluster_.members.size() > 1 || node >= dissent_.size())
    return false;
  return dissent_[node].until - dissent_[node].since >= kLongDissent &&
         now - dissent_[node].until < kDissentCounts;
}

// News are only a reason to look: what is lost on the way is found by the next look all the same.
void Participant::watch() {
  if (watch_ != nullptr) return;
  watch_ = kv_.watch(settings_.keys.state(), cluster_.revision + 1, settings_.times.patience(),
                     [this](const WatchNews& news) {
                       stale_ = true;
                       if (!news.ok()) watch_.reset();
                       tick();
                     });
}

void Participant::deliver() {
  // what was decided counts until there is another
  if (cluster_.agreed_is_damaged || (cluster_.agreed_modified == 0 && delivered_)) return;
  // A new member may see an empty etcd, to which the leader then restores all past decisions.
  const bool is_history = agreed_.serial == 0 && cluster_.agreed.serial > 1 && wishes_.empty();
  const auto missed =
      delivered_ && !is_history ? decisions_after(cluster_.agreed, agreed_) : std::nullopt;
  delivered_ = true;
  agreed_ = cluster_.agreed;
  if (!missed) return owner_.replaced(agreed_);
  for (const Decision& decision : *missed) owner_.decided(decision);
}

void Participant::look_at_leadership(Monotonic now) {
  if (!is_blind(cluster_, settings_.self)) blind_since_ = now;
  const LeadershipFacts facts{now,           lease_until_, lease_.id(),       heard_,
                              free_since_,   leaving_,     !address_is_used_, given_up_,
                              steps_aside(), blind_since_};
  const LeadershipStep next = step(cluster_, settings_.self, facts, settings_.times);
  if (next.resign != Resignation::None && term_ != 0) given_up_ = term_;
  if (next.resign != Resignation::Begun) resignation_ = next.resign;
  const WatchdogState before = std::exchange(step_, next).state;
  if (next.state == before) return;
  owner_.say(fmt::format(
      "watchdog: this member was {} and is now {}{}", member_state_text(before),
      member_state_text(next.state),
      before == WatchdogState::Leader ? fmt::format(", because {}", why_it_yields()) : ""));
}

std::string_view Participant::why_it_yields() const {
  if (leaving_) return resignation_text(Resignation::Stop, unfit_);
  if (successor_) return resignation_text(Resignation::Handover, unfit_);
  if (steps_aside()) return "another member runs a release that is too old";
  return resignation_text(own_.reached ? resignation_ : Resignation::Unfit, unfit_);
}

// A clock that jumps ahead, or a machine that was frozen, has not waited all that time.
void Participant::wait_for_address(Monotonic now) {
  const auto passed = std::chrono::floor<Milliseconds>(now - waited_);
  if (passed <= Milliseconds::zero()) return;
  waited_ += passed;
  for (Milliseconds* left : {&address_wait_, &absent_holder_wait_, &old_member_wait_})
    *left -= std::min({passed, kLongestTurn, *left});
}

void Participant::settle_wishes(Monotonic now) {
  const auto served = cluster_.agreed.served.find(settings_.self);
  while (!wishes_.empty() &&
         (now >= wishes_.front().until || (served != cluster_.agreed.served.end() &&
                                           served->second == wishes_.front().wish.token))) {
    wishes_.pop_front();
  }
}

void Participant::write(Monotonic now) {
  if (writing_ || stale_ || reading_ || now < write_at_ || heard_ == Monotonic{}) return;
  const std::optional<Transaction> next = next_write(now);
  if (!next) return;
  writing_ = true;
  kv_.commit(*next, settings_.times.patience(), [this](const KvAnswer& answer) {
    writing_ = false;
    stale_ = true;
    if (answer.status == KvStatus::Refused &&
        std::exchange(write_refusal_, answer.message) != answer.message)
      owner_.say("watchdog: etcd refused a write: " + answer.message);
    if (answer.ok()) write_refusal_.clear();
    if (!answer.ok())
      write_at_ =
          owner_.now() + (answer.status == KvStatus::CompareFailed ? kWriteAgain : kWriteLater);
    tick();
  });
}

std::optional<Transaction> Participant::next_write(Monotonic now) {
  if (step_.act == LeadershipAct::Campaign)
    return campaign(settings_.keys, cluster_, settings_.self, lease_.id());
  if (!farewell_) {
    // also tells that this one does not stand any more, before the key is free
    if (auto own = own_record()) return own;
  }
  if (step_.act == LeadershipAct::Release)
    return release(settings_.keys, cluster_.leader->term, settings_.self, has_waited());
  if (farewell_) return farewell(now);
  if (pause_stamp_ > cluster_.pause_stamp)
    return put_if_unchanged({settings_.keys.pause(), std::to_string(pause_stamp_)},
                            cluster_.pause_modified);
  if (auto decided = decision(now)) return decided;
  if (synchronous_.next.view().empty() || synchronous_.expected != cluster_.synchronous)
    return std::nullopt;
  return put_if_unchanged({settings_.keys.synchronous(), std::string(synchronous_.next.view())},
                          cluster_.synchronous_modified);
}

std::optional<Transaction> Participant::farewell(Monotonic now) {
  if (address_is_used_ || (cluster_.leader && cluster_.leader->lease == lease_.id()))
    return std::nullopt;
  const Member* mine = cluster_.member(settings_.self);
  if (mine == nullptr || mine->lease != lease_.id()) {
    // The last member must read that this one has left, before its etcd takes the quorum along.
    if (!said_farewell_) said_farewell_ = now;
    if (settings_.membership.remove_shutdown && now - *said_farewell_ < kFarewellIsRead)
      return std::nullopt;
    left_ = true;
    if (lease_.id() != 0)
      kv_.revoke(lease_.id(), settings_.times.patience(), [](const KvAnswer&) {});
    return std::nullopt;
  }
  const std::string key = settings_.keys.member(settings_.self);
  return Transaction{{{key, Compare::What::Modified, mine->modified}},
                     {{settings_.keys.left(settings_.self), "", 0}},
                     {{key, {}}}};
}

MemberRecord Participant::record() const {
  MemberRecord made = own_;
  made.stands = !leaving_ && !steps_aside();
  made.successor = successor_.value_or(-1);
  made.synchronous_version = synchronous_.version;
  made.overrules_synchronous = synchronous_.overrules;
  if (!wishes_.empty()) made.wish = wishes_.front().wish;
  return made;
}

std::optional<Transaction> Participant::own_record() {
  if (lease_.id() == 0) return std::nullopt;
  const Member* mine = cluster_.member(settings_.self);
  if (mine != nullptr && mine->lease != lease_.id()) {
    say("watchdog: another member with pgpool_node_id " + std::to_string(settings_.self) +
        " is registered in etcd, possibly this one before a "
        "restart; waiting for its lease to expire");
    if (cluster_.restarted.contains(settings_.self)) return std::nullopt;
    return Transaction{
        {{settings_.keys.member(settings_.self), Compare::What::Modified, mine->modified}},
        {{settings_.keys.restarted(settings_.self), "", lease_.id()}},
        {}};
  }
  if (MemberRecord now = record(); record_text_.empty() || now != record_) {
    record_ = std::move(now);
    record_text_ = to_text(record_);
  }
  if (mine != nullptr && mine->text == record_text_) return std::nullopt;
  const std::string key = settings_.keys.member(settings_.self);
  Transaction transaction =
      put_if_unchanged({key, record_text_, lease_.id()}, mine != nullptr ? mine->modified : 0);
  if (mine == nullptr)
    transaction.deletes.push_back({settings_.keys.restarted(settings_.self), {}});
  if (cluster_.left.contains(settings_.self))
    transaction.deletes.push_back({settings_.keys.left(settings_.self), {}});
  return transaction;
}

std::optional<Transaction> Participant::decision(Monotonic now) {
  if (!leads() || cluster_.agreed_is_damaged) return std::nullopt;
  // the store was emptied
  if (cluster_.agreed_modified == 0 && agreed_.serial > 0)
    return decide(settings_.keys, cluster_, term_, agreed_);
  std::optional<Decision> next = next_decision(cluster_, settings_.self, settings_.agreement);
  if (!next || was_outvoted(*next, now))
    next = roster_.look(cluster_, settings_.keys.members, settings_.membership, now);
  if (!next) return std::nullopt;
  next->term = term_;
  return decide(settings_.keys, cluster_, term_, after(cluster_.agreed, std::move(*next)));
}

void Participant::see(std::vector<NodeSight> nodes, int primary) {
  own_.nodes = std::move(nodes);
  own_.primary = primary;
}

void Participant::relay(PeerCommand command, std::vector<PeerReply> replies) {
  own_.command = std::move(command);
  own_.replies = std::move(replies);
}

std::string Participant::ask(Wish wish, Milliseconds within) {
  wish.token = settings_.instance + "-" + std::to_string(++wish_count_);
  wishes_.push_back({wish, owner_.now() + within});
  return wish.token;
}

bool Participant::asks(const std::string& token) const {
  return std::any_of(wishes_.begin(), wishes_.end(),
                     [&](const Asked& asked) { return asked.wish.token == token; });
}

int Participant::leader() const {
  if (!cluster_.leader) return -1;
  const bool is_from_another_process =
      cluster_.leader->member == settings_.self && cluster_.leader->lease != lease_.id();
  return is_from_another_process ? -1 : cluster_.leader->member;
}

bool Participant::leads() const {
  return step_.state == WatchdogState::Leader && term_ != 0 && term_ != given_up_ && !yields() &&
         owner_.now() < lease_until_;
}

bool Participant::may_hold_address() const {
  return leads() && has_waited();
}

Monotonic Participant::address_until() const {
  return may_hold_address() ? acknowledged_ + settings_.times.renewal_window + stretch()
                            : Monotonic{};
}

// With a majority, an unseen member may be a witness. It could take over only after the lease.
Milliseconds Participant::stretch() const {
  if (settings_.agreement.pair && !stretches_.contains(1 - settings_.self)) return {};
  Milliseconds least = settings_.times.stretch();
  for (const auto& [id, published] : stretches_) {
    if (id != settings_.self) least = std::min(least, published);
  }
  return least;
}

Monotonic Participant::leads_until() const {
  return leads() ? lease_until_ : Monotonic{};
}

Monotonic Participant::in_touch_until() const {
  const Member* mine = cluster_.member(settings_.self);
  const bool registered =
      delivered_ && mine != nullptr && mine->lease == lease_.id() && lease_.id() != 0 && !farewell_;
  return registered ? lease_until_ : Monotonic{};
}

bool Participant::has_quorum() const {
  return heard_ != Monotonic{} && owner_.now() - heard_ <= longest_right();
}

bool Participant::has_lost_quorum() const {
  return heard_ == Monotonic{} || owner_.now() - heard_ > settings_.times.deadtime();
}

void Participant::say(const std::string& text) {
  if (text == said_) return;
  said_ = text;
  if (!text.empty()) owner_.say(text);
}

void Participant::come_back() {
  leaving_ = farewell_ = left_ = false;
  said_farewell_.reset();
  lease_.restart();
  lease_until_ = {};
  stale_ = true;
}

} // namespace weir::watchdog
