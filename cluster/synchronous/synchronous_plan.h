// Moves the primary's list and the stored set to the wanted standbys. The invariant of
// synchronous_set.h holds after each step, so pgweir or a server may fail anywhere. Pure;
// test/sim/synchronous_test.cc runs it under faults.
//
//   1. Store     a set that covers the old and the new list; the empty set if either is empty
//   2. SetList   change the server, and see the new value in effect
//   3. Barrier   a wanted standby has all WAL that the others could have confirmed
//   4. Store     the wanted set
//
// Step 1 runs even if the names stay the same. Its new version defeats a late step 4 of a former
// leader.
#pragma once

#include <deque>
#include <optional>

#include "cluster/synchronous/synchronous_choice.h"

namespace weir::cluster {

struct ListStep {
  enum class Kind : std::uint8_t { Store, SetList, Barrier };
  Kind kind = Kind::Store;
  StandbyNames names;
  bool operator==(const ListStep&) const = default;
};
using ListSteps = std::deque<ListStep>;

// `proven`: the stored names, or none if the server's list has not been within them.
ListSteps steps_to(const StandbyNames& proven, const StandbyNames& wanted);

struct StoreState {
  SynchronousSet set;
  bool settled = true;     // every member that could promote alone has `set`
  bool takes_names = true; // a lone member of a pair can store only the empty set
};

class ListChange {
public:
  struct Action {
    std::optional<SynchronousSet> store; // repeated until it is stored
    std::optional<std::string> set_list; // given once
  };
  using Planner = ListSteps (*)(const StandbyNames&, const StandbyNames&);
  explicit ListChange(Planner planner = steps_to) : planner_(planner) {}

  // `report` must have been requested after the last action.
  Action next(const PrimaryReport& report, const StoreState& store, const StandbyNames& wanted);
  // The step in progress, or null.
  const ListStep* step() const { return steps_.empty() ? nullptr : &steps_.front(); }
  Monotonic step_began() const { return began_; }

private:
  void plan(const PrimaryReport& report, const StoreState& store);
  bool is_done(const PrimaryReport& report, const StoreState& store);
  bool passes_barrier(const PrimaryReport& report);

  Planner planner_;
  ListSteps steps_;
  StandbyNames wanted_;
  SynchronousSet base_;    // what is stored, as far as these steps know
  SynchronousSet offered_; // by the current or last Store
  Monotonic began_{};
  bool is_first_list_ = false; // commits may not have waited before
  std::optional<std::uint64_t> barrier_;
};

} // namespace weir::cluster
