#include "child/routing/write_marks.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>
#include <utility>
#include <vector>

#include "analysis/commit_points.h"
#include "analysis/table_name.h"
#include "child/pool/leases.h"
#include "common/base/clock.h"
#include "common/shmem/mapping.h"
#include "common/shmem/pending_writes.h"

namespace weir::child {
namespace {

constexpr Milliseconds kMarkSweepPeriod{250};
constexpr Milliseconds kNarrowAfter{1000};

} // namespace

WriteMarks::WriteMarks(Runtime& runtime, Resolver& resolver, const RecentTables& recent,
                       const Leases& leases)
    : runtime_(runtime), resolver_(resolver), recent_(recent), leases_(leases),
      table_(runtime.context().mapping->pending_writes()), counts_(shmem::PendingWrites::kBuckets) {
}

void WriteMarks::hold(std::uint64_t key, shmem::Cue cue) {
  if (counts_[shmem::PendingWrites::bucket_of(key)].at(static_cast<std::size_t>(cue))++ == 0)
    table_.mark(runtime_.context().slot, key, cue);
}

void WriteMarks::release(std::uint64_t key, shmem::Cue cue) {
  if (--counts_[shmem::PendingWrites::bucket_of(key)].at(static_cast<std::size_t>(cue)) == 0)
    table_.unmark(runtime_.context().slot, key, cue);
}

WriteMarks::Id WriteMarks::open(std::uint64_t connection) {
  if (free_.empty()) {
    free_.push_back(static_cast<Id>(marks_.size()));
    marks_.emplace_back();
  }
  const Id id = free_.back();
  free_.pop_back();
  Mark& mark = marks_[id];
  mark.cue = shmem::Cue::AnyWrite;
  mark.connection = connection;
  mark.since = runtime_.loop().now();
  if (!std::exchange(sweep_is_due_, true)) timer_.arm(kMarkSweepPeriod);
  return id;
}

void WriteMarks::add(Id id, std::span<const std::uint64_t> keys) {
  Mark& mark = marks_[id];
  mark.facts = nullptr;
  if (mark.cue != shmem::Cue::AnyWrite) replace(mark, mark.keys, shmem::Cue::AnyWrite);
  for (const std::uint64_t key : keys) {
    if (std::ranges::find(mark.keys, key) != mark.keys.end()) continue;
    mark.keys.push_back(key);
    hold(key, mark.cue);
  }
}

void WriteMarks::describe(Id id, const FactsPtr& facts, ContextId context, bool keys_are_guessed) {
  Mark& mark = marks_[id];
  mark.facts = facts;
  mark.context = context;
  mark.keys_are_guessed = keys_are_guessed;
}

void WriteMarks::close(Id id) {
  Mark& mark = marks_[id];
  for (const std::uint64_t key : mark.keys) release(key, mark.cue);
  mark.keys.clear();
  mark.facts = nullptr;
  mark.is_abandoned = false;
  free_.push_back(id);
}

void WriteMarks::abandon(Id id) {
  Mark& mark = marks_[id];
  recent_.note(mark.keys, monotonic_milliseconds(monotonic_now()));
  mark.is_abandoned = true;
  if (!leases_.is_ending(mark.connection)) close(id);
}

void WriteMarks::note_cue(std::string_view database, shmem::Cue cue,
                          std::span<const std::uint64_t> written) const {
  const auto meets_narrowed = [this](std::uint64_t key) {
    return is_table_key(key) && table_.is_marked(key, shmem::Cue::Explicit);
  };
  if (std::ranges::any_of(written, meets_narrowed)) cue = shmem::Cue::Explicit;
  // The loop's clock may be earlier than the commit that the cue reveals.
  table_.note_cue(database_key(database), cue, monotonic_milliseconds(monotonic_now()));
}

// What the old mark has revealed is noted before it goes, so that no reader misses both marks.
void WriteMarks::replace(Mark& mark, std::vector<std::uint64_t> keys, shmem::Cue cue) {
  for (const std::uint64_t key : keys) hold(key, cue);
  const std::int64_t revealed = mark.keys.empty() ? 0 : table_.last_cue(mark.keys[0], mark.cue);
  if (revealed >= monotonic_milliseconds(mark.since)) recent_.note(mark.keys, revealed);
  for (const std::uint64_t key : mark.keys) release(key, mark.cue);
  mark.keys = std::move(keys);
  mark.cue = cue;
}

// The first use of a name marks the whole database, but the name may have been looked up since.
// And a write that commits only at its end has almost certainly not committed yet, so writes to
// other tables stop counting as cues for it.
void WriteMarks::narrow(Mark& mark) {
  const lb::CommitPoints commits = lb::commit_points(mark.facts->facts);
  std::vector<std::uint64_t> keys = mark.keys;
  if (commits == lb::CommitPoints::NoRows) {
    keys.clear();
    mark.keys_are_guessed = false;
  } else if (mark.keys_are_guessed) {
    const lb::Resolved& resolved = resolver_.resolve_once(mark.facts, mark.context).resolved;
    mark.keys_are_guessed = !resolved.missing.empty();
    const TableKeys known = write_keys(resolver_.context_of(mark.context).database,
                                       lb::in_all_schemas(resolved.writes));
    if (!mark.keys_are_guessed) keys.assign(known.begin(), known.end());
  }
  // A write to any table may be waiting for such locks.
  const bool locks = lb::locks_tables_explicitly(mark.facts->facts);
  const shmem::Cue cue =
      commits == lb::CommitPoints::Midway || locks ? shmem::Cue::AnyWrite : shmem::Cue::Explicit;
  if (cue != mark.cue || keys != mark.keys) replace(mark, std::move(keys), cue);
  if (!mark.keys_are_guessed) mark.facts = nullptr;
}

void WriteMarks::sweep() {
  for (Id id = 0; id < marks_.size(); ++id) {
    Mark& mark = marks_[id];
    if (mark.is_abandoned && !leases_.is_ending(mark.connection)) {
      abandon(id); // notes what the server process has committed since
    } else if (mark.facts != nullptr && runtime_.loop().now() - mark.since >= kNarrowAfter) {
      narrow(mark);
    }
  }
  sweep_is_due_ = free_.size() < marks_.size();
  if (sweep_is_due_) timer_.arm(kMarkSweepPeriod);
}

} // namespace weir::child
