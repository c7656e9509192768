#include "cluster/consent.h"

#include <utility>

#include "common/base/log.h"
#include "common/base/sqlstate.h"

namespace weir::cluster {
namespace {

using shmem::NodeAdmin;
using shmem::NodeWish;

constexpr std::chrono::seconds kAgreeing{10};
constexpr std::chrono::seconds kLeaving{5};
constexpr std::chrono::seconds kAfterRefusal{5};
constexpr const char* kByOthers = "the other pgweirs";

} // namespace

Consent::Consent(EventLoop& loop, shmem::Mapping& mapping, const Wake& watchdog,
                 NodeTableWriter& nodes, bool used)
    : loop_(loop), mapping_(mapping), watchdog_(watchdog), nodes_(nodes), used_(used) {
  limit_.set(loop_, [this] {
    if (auto left = std::exchange(left_, nullptr)) left();
  });
  if (!used_) return;
  nodes_.agree_on(AgreedNodes{}); // until something is known, nobody is down for good
  mapping_.watchdog().passage = shmem::Passage::Held;
  mapping_.watchdog().in_touch_until_ms = 1; // and nobody writes
}

bool Consent::may_lead() const {
  return !used_ || word_.leads_until_ms > monotonic_milliseconds(monotonic_now());
}

void Consent::look() {
  if (!used_) return;
  mapping_.watchdog().parent_beat_ms = monotonic_milliseconds(monotonic_now());
  mapping_.watchdog().watchdog.read(word_);
  if (word_.left && left_) {
    limit_.disarm();
    loop_.defer(std::exchange(left_, nullptr));
  }
  // Nobody else can confirm what a member sees when it is alone.
  nodes_.agree_on(word_.alone ? std::nullopt : std::optional(word_.nodes));
  if (!word_.known) return;
  take();
  settle();
  propose();
}

void Consent::take() {
  // What it has done as the leader alone was never agreed.
  if (std::exchange(led_, may_lead()) && !led_ && taken_) {
    for (int id = 0; id < nodes_.view().count; ++id)
      taken_->at(static_cast<std::size_t>(id)).fenced =
          nodes_.view().nodes.at(static_cast<std::size_t>(id)).fenced();
    taken_serial_ = -1;
  }
  if (taken_ && taken_serial_ == word_.serial) return;
  // Where nothing was ever decided, what this pgweir remembers stands.
  if (!taken_ && word_.serial == 0) taken_ = AgreedNodes{};
  for (const NodeOrder& order : orders(nodes_.view(), taken_ ? &*taken_ : nullptr, word_.nodes)) {
    if (order.node == spared_) continue;
    switch (order.kind) {
    case NodeOrder::Kind::Detach:
      nodes_.set_admin(order.node, NodeAdmin::Detached, kByOthers);
      break;
    case NodeOrder::Kind::Attach: nodes_.set_admin(order.node, NodeAdmin::Ready, kByOthers); break;
    case NodeOrder::Kind::Fence: nodes_.fence(order.node, kByOthers); break;
    case NodeOrder::Kind::Release: nodes_.release(order.node); break;
    }
  }
  taken_ = word_.nodes;
  taken_serial_ = word_.serial;
}

// The leader changes a primary that is well, and would end the transactions that clients of this
// pgweir still have there.
bool Consent::is_draining() const {
  const shmem::NodeView& view = nodes_.view();
  if (word_.lost < 0 || word_.lost >= view.count || view.primary >= 0 ||
      word_.nodes.at(static_cast<std::size_t>(word_.lost)).down)
    return false;
  for (int slot = 0; slot < mapping_.children(); ++slot) {
    const shmem::ChildRow& row = mapping_.child_row(slot);
    if (row.pid != 0 && row.quiet_epoch.load(std::memory_order_acquire) < view.epoch) return true;
  }
  return false;
}

void Consent::published() {
  if (!used_ || own_.applied == taken_serial_ || is_draining()) return;
  own_.applied = taken_serial_;
  say();
}

// One wish at a time; an answer brings the parent back here.
void Consent::propose() {
  if (own_.wish != NodeWish::None && word_.wish_answered < own_.wish_number) return;
  if (waits_) return ask(*std::exchange(waits_, std::nullopt));
  if (own_.wish != NodeWish::None && !word_.wish_accepted && own_.wish_number != refused_) {
    refused_ = own_.wish_number;
    propose_at_ = monotonic_now() + kAfterRefusal;
  }
  if (spared_ >= 0 || asked_ || monotonic_now() < propose_at_) return;
  if (const auto next = proposal(nodes_.view(), word_.nodes, word_.candidate, may_lead()))
    ask(*next);
}

void Consent::ask(const NodeProposal& proposal) {
  ++own_.wish_number;
  own_.wish = proposal.wish;
  own_.node = proposal.node;
  own_.other = proposal.other;
  const shmem::FixedText<64> by =
      proposal.node >= 0 ? nodes_.view().nodes[static_cast<std::size_t>(proposal.node)].detached_by
                         : shmem::FixedText<64>{};
  own_.who = by;
  if (asked_ && asked_->serial == 0 &&
      (proposal.wish == NodeWish::Promote || proposal.wish == NodeWish::Switch))
    asked_->serial = -static_cast<std::int64_t>(own_.wish_number);
  say();
}

void Consent::promote(int candidate, int lost, Done done) {
  asked_ = Asked{std::move(done), 0, monotonic_now() + kAgreeing};
  waits_ = NodeProposal{NodeWish::Promote, candidate, lost};
  propose();
}

void Consent::begin_switch(int candidate, int primary, std::chrono::seconds limit, Done done) {
  asked_ = Asked{std::move(done), 0, monotonic_now() + limit};
  spared_ = primary;
  waits_ = NodeProposal{NodeWish::Switch, candidate, primary};
  propose();
}

// The promotion that was asked for: is it decided, and does everybody know?
void Consent::settle() {
  if (!asked_) return;
  const auto refused = [this](std::string why) {
    finish(fail(make_error(sqlstate::kObjectNotInPrerequisiteState, std::move(why))));
  };
  if (!may_lead()) return refused("this pgweir does not lead any more");
  if (asked_->serial < 0 && word_.wish_answered >= static_cast<std::uint64_t>(-asked_->serial)) {
    if (!word_.wish_accepted)
      return refused("the pgweirs have not agreed: " + std::string(word_.wish_reason.view()));
    asked_->serial = word_.serial;
  }
  if (asked_->serial > 0 && word_.known_by_all >= asked_->serial) return finish({});
  if (monotonic_now() < asked_->until) return;
  refused(spared_ >= 0 && asked_->serial > 0
              ? "a client of another pgweir had a transaction open for too long: nothing is changed"
              : "the pgweirs have not agreed in time");
}

void Consent::finish(Status status) {
  if (!status) spared_ = -1;
  const Done done = std::move(asked_->done);
  asked_.reset();
  waits_.reset();
  loop_.defer([done, status = std::move(status)] { done(status); });
}

void Consent::share_pause(std::int64_t stamp) {
  if (used_ && std::exchange(own_.pause_stamp, stamp) != stamp) say();
}

void Consent::hand_over() {
  if (!used_ || own_.stage != shmem::ParentWord::Stage::Run) return;
  own_.stage = shmem::ParentWord::Stage::HandOver;
  say();
}

void Consent::leave(std::function<void()> done) {
  if (!used_) return done();
  own_.stage = shmem::ParentWord::Stage::Leave;
  left_ = std::move(done);
  limit_.arm(kLeaving);
  say();
}

void Consent::say() {
  mapping_.watchdog().parent.publish(own_);
  watchdog_.notify();
}

} // namespace weir::cluster
