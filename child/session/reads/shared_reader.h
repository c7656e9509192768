// A session's part in read pipelining: decides whether its plain read may share a connection, waits
// for the channel's answer, and keeps the statement's recent runs up to date.
// Until a reply is delivered, nothing in the session shows that the read was sent.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "child/read/read_channels.h"
#include "child/session/core/session_core.h"
#include "child/session/reads/plain_reader.h"
#include "child/session/reads/read_verdict.h"
#include "child/session/setup/connection_setup.h"

namespace weir::child {

class SharedReader final : private ChannelUser, private ChannelCandidate {
public:
  SharedReader(SessionCore& core, const ConnectionSetup& setup, RoutingPart& routing,
               StateSync& sync, StatementRecorder& recorder, StatementMeter& meter,
               PlainReader& plain, ReadHost& host)
      : core_(core), client_(core.client), setup_(setup), routing_(routing), sync_(sync),
        recorder_(recorder), meter_(meter), plain_(plain), host_(host) {}
  ~SharedReader() { leave(); }
  SharedReader(const SharedReader&) = delete;
  SharedReader& operator=(const SharedReader&) = delete;

  // Call for each plain read once it has a node. True if it has joined a channel.
  bool join(const ReadVerdict& verdict);
  // The read has to wait for a connection, and may get a place on a channel instead.
  void on_waiting();
  void stop_waiting() { unlink(); }
  // The session's connection is ready for the read. True if it has become a channel.
  bool open_channel(Backend& backend);
  // Of the channel that it has joined or opened.
  const Backend& backend() const { return channel_->backend(); }
  // Gives up the read's place on its channel, if it has one.
  void leave();

  // The first bytes of a reply on the session's own connection. `whole`: PlainReader took them.
  void on_own_reply(Backend& backend, std::size_t size, bool whole);

private:
  bool fits(const Backend& backend) const override;
  void on_room() override { host_.on_channel_offered(); }
  void on_reply(Backend& backend, Bytes reply, const Timing& timing) override;
  void on_declined(Cause cause, std::int64_t stall_us) override;
  void on_overdue() override;

  bool is_eligible() const;
  const BackendGroup* group() const;
  bool may_enter();
  void enter(ReadChannel& channel);

  SessionCore& core_;
  const ClientContext& client_;
  const ConnectionSetup& setup_;
  RoutingPart& routing_;
  StateSync& sync_;
  StatementRecorder& recorder_;
  StatementMeter& meter_;
  PlainReader& plain_;
  ReadHost& host_;

  // Of the current read.
  std::uint64_t statement_ = 0;         // its key in the statistics; 0 if its runs are not watched
  std::optional<std::int64_t> work_us_; // set if it may share
  Monotonic sent_at_{};
  ReadChannel* channel_ = nullptr;
  std::size_t place_ = 0;
  bool opened_channel_ = false;
};

} // namespace weir::child
