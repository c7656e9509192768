#include "child/session/tracking/pending_write.h"

#include <cstdint>
#include <span>

#include "child/routing/write_marks.h"
#include "common/shmem/pending_writes.h"

namespace weir::child {

void note_notification(const ClientContext& client) {
  client.services.write_marks.note_cue(client.catalog(), shmem::Cue::Explicit);
}

bool PendingWrite::mark(const Backend& backend, std::span<const std::uint64_t> keys) {
  if (!may_commit_ || !client_.services.runtime.marks_writes() || !client_.is_writable(backend))
    return false;
  WriteMarks& marks = client_.services.write_marks;
  if (!mark_) mark_ = marks.open(backend.serial);
  marks.add(*mark_, keys);
  return true;
}

void PendingWrite::describe(const Resolution& text, ContextId context) const {
  const bool keys_are_guessed = !text.resolved.missing.empty();
  if (mark_) client_.services.write_marks.describe(*mark_, text.facts, context, keys_are_guessed);
}

void PendingWrite::abandon() {
  if (mark_) client_.services.write_marks.abandon(*mark_);
  mark_.reset();
  may_commit_ = false;
}

void PendingWrite::note_reply(const Backend& backend, std::span<const std::uint64_t> keys) const {
  if (!cue_ || !client_.services.runtime.checks_replay() || !client_.is_writable(backend)) return;
  client_.services.write_marks.note_cue(client_.catalog(), *cue_, keys);
}

void PendingWrite::on_all_answered(bool transaction_ended) {
  if (mark_) client_.services.write_marks.close(*mark_);
  mark_.reset();
  may_commit_ = false;
  if (transaction_ended) cue_.reset();
}

} // namespace weir::child
