#include "cluster/synchronous/synchronous_plan.h"

#include <algorithm>

namespace weir::cluster {
namespace {

// Another server may confirm commits under one of these names.
bool has_doubtful_name(const PrimaryReport& report, const StandbyNames& names) {
  return std::ranges::any_of(names, [&](const std::string& name) {
    const SenderIdentity identity = report.identity_of(name);
    return report.is_ambiguous(name) || identity == SenderIdentity::Unconfirmed ||
           identity == SenderIdentity::Foreign;
  });
}

// The stored names, unless commits may have been acknowledged without them.
StandbyNames proven_names(const PrimaryReport& report, const SynchronousSet& set) {
  const StandbyNames stored = set.names_on(report.timeline);
  const StandbyNames listed = parse_synchronous_list(report.list).lowered();
  const bool is_covered =
      !listed.empty() && is_managed_list(report.list) && std::ranges::includes(stored, listed);
  return is_covered && !has_doubtful_name(report, listed) ? stored : StandbyNames{};
}

} // namespace

ListSteps steps_to(const StandbyNames& proven, const StandbyNames& wanted) {
  using enum ListStep::Kind;
  StandbyNames cover = proven;
  cover.insert(wanted.begin(), wanted.end());
  // Interrupted changes must not grow the set beyond its room in shared memory.
  const bool too_many = cover.size() > 2 * SynchronousChoice::kMostListed;
  if (proven.empty() || wanted.empty() || too_many) cover.clear();
  if (cover == wanted) return {{Store, cover}, {SetList, wanted}};
  return {{Store, cover}, {SetList, wanted}, {Barrier, wanted}, {Store, wanted}};
}

void ListChange::plan(const PrimaryReport& report, const StoreState& store) {
  base_ = offered_ = store.set;
  const StandbyNames proven = proven_names(report, store.set);
  is_first_list_ = proven.empty();
  const bool list_is_right = report.list == list_text(wanted_);
  const bool set_is_true = proven == store.set.names_on(report.timeline);
  if (list_is_right && set_is_true && (proven == wanted_ || !store.takes_names)) return;
  steps_ = store.takes_names
               ? planner_(proven, wanted_)
               : ListSteps{{ListStep::Kind::Store, {}}, {ListStep::Kind::SetList, wanted_}};
}

ListChange::Action ListChange::next(const PrimaryReport& report, const StoreState& store,
                                    const StandbyNames& wanted) {
  using enum ListStep::Kind;
  const bool set_changed_elsewhere = store.set != base_ && store.set != offered_;
  const bool is_at_barrier = step() != nullptr && step()->kind == Barrier;
  const bool list_changed_elsewhere = is_at_barrier && report.list != list_text(wanted_);
  const bool set_is_disproved =
      is_at_barrier && !store.set.names.empty() && has_doubtful_name(report, wanted_);
  if (wanted != wanted_ || set_changed_elsewhere || list_changed_elsewhere || set_is_disproved)
    steps_.clear();
  wanted_ = wanted;
  if (steps_.empty()) {
    plan(report, store);
  } else if (is_done(report, store)) {
    base_ = store.set;
    steps_.pop_front();
  } else {
    return store.set == offered_ ? Action{} : Action{offered_, {}};
  }
  began_ = report.at;
  barrier_.reset();
  if (steps_.empty() || step()->kind == Barrier) return {};
  if (step()->kind == SetList) return {{}, list_text(step()->names)};
  offered_ = {base_.version + 1, report.timeline, step()->names};
  return {offered_, {}};
}

bool ListChange::is_done(const PrimaryReport& report, const StoreState& store) {
  switch (step()->kind) {
  case ListStep::Kind::Store: return store.set == offered_ && store.settled;
  case ListStep::Kind::SetList: return report.list == list_text(step()->names);
  case ListStep::Kind::Barrier: break;
  }
  return passes_barrier(report);
}

// A stalled WAL sender keeps the old list, so the barrier cannot wait for all of them to reload.
// Such a process reloads before it can confirm WAL that it has not sent yet.
bool ListChange::passes_barrier(const PrimaryReport& report) {
  if (!barrier_) {
    if (report.checkpointer_idle || !is_first_list_) barrier_ = report.flushed;
    return false;
  }
  bool is_reached = false;
  bool is_bypassed = has_doubtful_name(report, wanted_);
  for (const WalSender& sender : report.senders) {
    if (!sender.confirms) continue;
    if (wanted_.contains(sender.name)) {
      is_reached |= sender.identity == SenderIdentity::Node && sender.flushed >= *barrier_;
    } else {
      is_bypassed = is_bypassed || sender.flushed > *barrier_;
    }
  }
  if (is_bypassed) barrier_.reset();
  return is_reached && !is_bypassed;
}

} // namespace weir::cluster
