// This child's marks in shmem::PendingWrites. A write is marked from the moment a batch that may
// commit it is sent until its outcome is read, or until its server process has ended. The methods
// that sessions call do not allocate in steady state.
//
// Every cue counts for a new mark. A mark that is still there after a second is narrowed, so that a
// long statement does not keep reads on the primary without need: see narrow().
#pragma once

#include <array>
#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

#include "child/protocol/prepared.h"
#include "child/routing/recent_tables.h"
#include "child/routing/resolver.h"
#include "child/runtime/runtime.h"
#include "common/base/clock.h"
#include "common/base/io/event.h"
#include "common/shmem/pending_writes.h"

namespace weir::child {

class Leases;

class WriteMarks {
public:
  using Id = std::uint32_t;

  WriteMarks(Runtime& runtime, Resolver& resolver, const RecentTables& recent,
             const Leases& leases);

  // A mark without keys, for a write on the connection with that Backend::serial. It must be ended
  // by close() or abandon().
  Id open(std::uint64_t connection);
  // Call before the write is sent. It undoes describe().
  void add(Id id, std::span<const std::uint64_t> keys);
  // This query string is all that the write consists of, which allows narrowing the mark.
  // `keys_are_guessed`: the keys stand for names that are still being looked up.
  void describe(Id id, const FactsPtr& facts, ContextId context, bool keys_are_guessed);
  // The outcome has been read, and noted in RecentTables unless nothing was committed.
  void close(Id id);
  // The connection has been closed, but its server process may still commit.
  void abandon(Id id);

  // A client of the database is about to get this cue. `written` are the keys of its transaction:
  // if a narrowed mark has one of their tables, the cue counts as explicit.
  void note_cue(std::string_view database, shmem::Cue cue,
                std::span<const std::uint64_t> written = {}) const;

private:
  struct Mark {
    bool is_abandoned = false;
    shmem::Cue cue = shmem::Cue::AnyWrite;
    bool keys_are_guessed = false;
    ContextId context = 0;
    std::uint64_t connection = 0;
    Monotonic since;
    FactsPtr facts; // null if the mark cannot be narrowed any further
    std::vector<std::uint64_t> keys;
  };

  void hold(std::uint64_t key, shmem::Cue cue);
  void release(std::uint64_t key, shmem::Cue cue);
  void replace(Mark& mark, std::vector<std::uint64_t> keys, shmem::Cue cue);
  void narrow(Mark& mark);
  void sweep();

  Runtime& runtime_;
  Resolver& resolver_;
  const RecentTables& recent_;
  const Leases& leases_;
  const shmem::PendingWrites table_;
  std::vector<Mark> marks_; // by Id
  std::vector<Id> free_;
  // For each bucket and cue, how many keys of marks_ it has.
  std::vector<std::array<std::uint32_t, 2>> counts_;
  Timer timer_{runtime_.loop(), [this] { sweep(); }};
  bool sweep_is_due_ = false;
};

} // namespace weir::child
