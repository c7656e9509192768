// A plain read outside a transaction leaves its session as it was, so it needs no plan, and its
// reply is forwarded in one piece. A reply that is not as expected goes through ReplyRelay instead.
#pragma once

#include <optional>

#include "child/read/plain_read.h"
#include "child/session/core/session_core.h"
#include "child/session/relay/batch_sender.h"
#include "child/session/routing/causal_reads.h"

namespace weir::child {

class PlainReader {
public:
  PlainReader(SessionCore& core, const CausalReads& causal, SideEffectTracker& effects,
              WriteTracker& writes, ClientStatements& statements, StatementMeter& meter)
      : core_(core), client_(core.client), causal_(causal), effects_(effects), writes_(writes),
        statements_(statements), meter_(meter) {}

  // Whether ReadVerdict allows it. Any batch that is not a plain read ends it.
  void allow(bool allowed) {
    if (!allowed || mode_ == Mode::Off) mode_ = allowed ? Mode::Allowed : Mode::Off;
  }
  // True if the batch is a plain read. The attempt then has its target.
  bool route(Batch& batch);
  // The last batch was routed here, and the session has not changed since.
  bool active() const { return mode_ >= Mode::Routed; }
  // Of the last successful route().
  const PlainRead& read() const { return read_.value(); }

  // BatchSender is about to send the read on the session's own connection.
  void before_send(Backend& backend);
  // True if the bytes are the first since then, and the whole reply. They are then forwarded.
  bool take_reply(Backend& backend, Bytes bytes);

  // The two halves of those, for a reply from elsewhere: the read counts as sent to that
  // connection, and then as answered. `tag` is from PlainRead::match_reply().
  void record(const Backend& backend);
  void forward(Backend& backend, Bytes reply, std::string_view tag);

private:
  enum class Mode : std::uint8_t { Off, Allowed, Routed, Sent };

  bool is_ready() const;

  SessionCore& core_;
  const ClientContext& client_;
  const CausalReads& causal_;
  SideEffectTracker& effects_;
  WriteTracker& writes_;
  ClientStatements& statements_;
  StatementMeter& meter_;

  std::optional<PlainRead> read_;
  Mode mode_ = Mode::Off;
};

} // namespace weir::child
