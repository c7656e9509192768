// A session's part in ordering writes before other clients learn of them: it marks the write that
// may be committing, and notes when its own client may learn of another session's commit.
#pragma once

#include <cstdint>
#include <optional>
#include <span>

#include "child/backend/backend.h"
#include "child/routing/resolver.h"
#include "child/session/core/client_context.h"
#include "common/shmem/pending_writes.h"

namespace weir::child {

// Call before the client can see a notification.
void note_notification(const ClientContext& client);

class PendingWrite {
public:
  explicit PendingWrite(const ClientContext& client) : client_(client) {}
  ~PendingWrite() { abandon(); }
  PendingWrite(const PendingWrite&) = delete;
  PendingWrite& operator=(const PendingWrite&) = delete;

  // From now until on_all_answered(), what is sent may commit.
  void allow_commit() { may_commit_ = true; }
  // Marks the transaction's keys if they may commit on that connection. True if it did.
  bool mark(const Backend& backend, std::span<const std::uint64_t> keys);
  // After mark(): the write consists of this text alone.
  void describe(const Resolution& text, ContextId context) const;
  // The connection has been closed.
  void abandon();

  // Until the transaction ends, the primary's replies are cues of at least this strength.
  void expect(shmem::Cue cue) {
    if (cue_ != shmem::Cue::Explicit) cue_ = cue;
  }
  bool expects_cue() const { return cue_.has_value(); }
  void on_reply(const Backend& backend, std::span<const std::uint64_t> keys) const {
    if (cue_) note_reply(backend, keys);
  }
  // The last reply of a transaction that has written nothing.
  void on_last_reply(const Backend& backend) {
    on_reply(backend, {});
    cue_.reset();
  }
  // No reply is outstanding. Whatever has committed must be in RecentTables by now.
  void on_all_answered(bool transaction_ended);

private:
  void note_reply(const Backend& backend, std::span<const std::uint64_t> keys) const;

  const ClientContext& client_;
  std::optional<std::uint32_t> mark_; // in WriteMarks
  std::optional<shmem::Cue> cue_;
  bool may_commit_ = false;
};

} // namespace weir::child
