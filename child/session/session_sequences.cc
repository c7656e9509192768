// What was drawn from sequences on a connection that is lent by the transaction: see
// client_session.h. Nobody is told what another session has drawn, and who asks in a transaction is
// told what it has drawn there itself.
#include <algorithm>

#include "child/backend/internal_query.h"
#include "child/session/client_session.h"
#include "common/base/log.h"
#include "common/wire/encode.h"
#include "lb/sequence_use.h"

namespace weir::child {

lb::SequenceUse ClientSession::sequence_use() const {
  lb::SequenceUse sum;
  if (batch_.calls_unknown() || batch_.end == Batch::End::Oversize) sum = {true, true, false, true};
  // the rest of it may, and then it is too late
  sum.asks = sum.asks || batch_.end != Batch::End::Complete;
  const auto add = [&](const Resolution& resolution, bool told) {
    const lb::SequenceUse& one = told ? resolution.sequences_told : resolution.sequences;
    sum.draws = sum.draws || one.draws;
    sum.asks = sum.asks || one.asks;
    sum.named = sum.named || one.named;
    sum.certain = sum.certain || one.certain;
  };
  for (const Resolution* resolution : resolutions_) {
    add(*resolution, std::any_of(executed_.begin(), executed_.end(),
                                 [&](const Executed& one) { return one.by == resolution; }));
  }
  for (const Executed& executed : executed_) add(*executed.prepared, false);
  return sum;
}

// The batch draws or asks where somebody else has drawn.
bool ClientSession::sequences_are_anothers(const Backend& backend) const {
  return pool_mode_ != PoolMode::Session && backend.drawn_by != 0 && backend.drawn_by != number_ &&
         primary_backend(backend) && sequence_use().any();
}

// From a session that has asked before what it has drawn before goes on to be asked: another
// connection would not know.
bool ClientSession::keeps_sequences(const Backend& backend) const {
  return asks_sequences_ && backend.drawn_by == number_ && primary_backend(backend);
}

// True if there is nothing (left) to do. In a block that has failed nothing is drawn or told.
bool ClientSession::forget_anothers_sequences(Backend& backend) {
  if (backend.status == 'E' || !sequences_are_anothers(backend)) return true;
  std::string messages;
  wire::encode_query(messages, "DISCARD SEQUENCES");
  backend.prepared.erase(std::string()); // the Query ends it
  start_internal(backend, std::move(messages), 1, [this, raw = &backend](InternalResult& result) {
    if (result.lost) {
      batch_.node = -1;
      on_backend_lost(*raw, *result.error);
    } else if (result.error) {
      return refuse_batch(*result.error, block_node_ == raw->node());
    } else {
      raw->drawn_by = 0;
    }
    pump();
  });
  return false;
}

// The batch is on its way.
void ClientSession::note_sequences(Backend& backend) {
  if (pool_mode_ == PoolMode::Session) return;
  const lb::SequenceUse use = sequence_use();
  asks_sequences_ = asks_sequences_ || use.named;
  if (!use.draws) return;
  if (use.certain) {
    drawn_before_.reset();
  } else if (unverified_.empty() && unverified_now_.empty()) { // it is known by now
    if (!drew_in_doubt_) return;
  } else if (!drawn_before_) {
    drawn_before_ = backend.drawn_by;
  }
  backend.drawn_by =
      backend.drawn_by == 0 || backend.drawn_by == number_ ? number_ : Backend::kSeveral;
}

// The exchange on BACKEND was refused for its text.
void ClientSession::drew_nothing(Backend& backend) {
  if (!unverified_.empty()) {
    drawn_before_ = drawn_at_start_; // what was in doubt before it is so still
  } else if (!drew_in_doubt_) {
    backend.drawn_by = drawn_at_start_;
    drawn_before_.reset();
  }
}

// All names have been looked up. If none of them draws, nothing was drawn.
void ClientSession::settle_draws() {
  if (!drawn_before_ || !unverified_.empty() || !unverified_now_.empty()) return;
  const std::uint64_t before = *std::exchange(drawn_before_, std::nullopt);
  if (drew_in_doubt_) return;
  for (const auto& backend : set_) {
    // 0: what was drawn is forgotten
    if (primary_backend(*backend) && backend->drawn_by != 0) backend->drawn_by = before;
  }
}

} // namespace weir::child
