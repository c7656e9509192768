// Answers of servers on their way to the client: see client_session.h.
#include <fmt/format.h>

#include <algorithm>

#include "child/notify/shared_listening.h"
#include "child/protocol/retry.h"
#include "child/runtime/shared_rows.h"
#include "child/session/client_session.h"
#include "common/base/byte_reader.h"
#include "common/base/log.h"
#include "common/base/sqlstate.h"
#include "common/config/config.h"
#include "common/wire/backend.h"
#include "common/wire/encode.h"
#include "common/wire/frame.h"

namespace weir::child {
namespace {

constexpr std::size_t kMaxHold = 64U << 10U;
constexpr std::size_t kMaxLookedAt = 64U << 10U; // of a message that must be looked at as a whole

shmem::ErrorClass error_class(std::string_view severity) {
  if (severity == "PANIC") return shmem::ErrorClass::Panic;
  return severity == "FATAL" ? shmem::ErrorClass::Fatal : shmem::ErrorClass::Error;
}

// What a server may say at any time; an error is its last word. A ReadyForQuery behind a Sync that
// was taken for ignored is left to the tracker.
bool is_unasked(char tag) {
  return tag == 'N' || tag == 'S' || tag == 'A' || tag == 'E' || tag == 'Z' || tag == 'K' ||
         tag == 'R' || tag == 'v';
}

// Classes of errors that a text is refused with before it runs: what it names is not there, or not
// allowed here.
bool is_early(std::string_view sqlstate) {
  static constexpr std::string_view kClasses[] = {"0A", "25", "26", "34", "3D", "3F", "42"};
  return std::find(std::begin(kClasses), std::end(kClasses), sqlstate.substr(0, 2)) !=
         std::end(kClasses);
}

// The error tells where in the client's text the fault is: that was found before any of it ran.
bool points_at_text(Bytes error) {
  ByteReader fields(error.subspan(5));
  while (const char code = static_cast<char>(fields.u8())) {
    if (code == 'P') return true;
    fields.cstring();
    if (!fields.ok()) return false;
  }
  return false;
}

// It goes, or is told to end this connection: nothing that the client has done.
bool is_end_of_server(std::string_view sqlstate) {
  return sqlstate == sqlstate::kAdminShutdown || sqlstate == "57P02" || sqlstate == "57P03";
}

// A server that stops tells each of its clients so. Here the client stays, and its end of the
// connection is dealt with as such.
bool is_farewell(Bytes notice) {
  const auto fields = wire::parse_error_fields(notice.subspan(5));
  return fields && fields->severity == "WARNING" &&
         (fields->sqlstate == sqlstate::kAdminShutdown || fields->sqlstate == "57P02");
}

struct Uncork {
  Stream& stream;
  ~Uncork() { stream.uncork(); }
};

} // namespace

std::size_t ClientSession::on_backend_bytes(Backend& backend, Bytes bytes) {
  if (state_ == ClientState::Closing) return bytes.size();
  if (prelude_ != nullptr && &backend == active_) return on_prelude_bytes(backend, bytes);
  if (!short_way_.empty() && &backend == active_ && take_plain_answer(backend, bytes))
    return bytes.size();
  if (&backend != active_) {
    // Another backend of the set has something to say of its own accord: only between two messages
    // to the client.
    if (server_left_ > 0) return 0;
    return relay_idle(backend, bytes);
  }
  if (read_sent_) {
    const Monotonic sent = *std::exchange(read_sent_, std::nullopt);
    services_.rows.note_latency(backend.node(), monotonic_microseconds(monotonic_now()) -
                                                    monotonic_microseconds(sent));
  }
  const std::size_t taken = relay(backend, bytes);
  traffic_.count(shmem::Traffic::Sent, taken);
  if (state_ == ClientState::Closing) return bytes.size();
  if (input_ended_) stream_.send_queued();
  // the server waits for data of a client that has gone
  if (input_ended_ && !answers_owed()) schedule_pump();
  if (input_ended_ && stream_.broken()) { // it had not closed its sending side only
    end("the client closed the connection without saying goodbye");
    return bytes.size();
  }
  if (stream_.pending() > kOutputHighMark) backend.pause_reading();
  if (taken == bytes.size()) {
    give_back();
  } else if (tracker_.idle() && !set_.empty()) {
    // The beginning of something that nobody has asked for: the rest may never come.
    services_.runtime.loop().defer([this, alive = std::weak_ptr<char>(alive_)] {
      if (!alive.expired()) give_back();
    });
  }
  return taken;
}

void ClientSession::forward(Bytes bytes) {
  if (bytes.empty()) return;
  if (batch_.retained && !begun_) {
    hold_.append(as_text(bytes));
    if (hold_.size() > kMaxHold) begin_answer();
    return;
  }
  stream_.write_soon(bytes);
}

// From here on the client sees the answer, and the exchange cannot be run elsewhere any more. What
// was held back goes first; in one write with what follows.
void ClientSession::begin_answer() {
  if (begun_) return;
  begun_ = true;
  if (hold_.empty()) return;
  stream_.cork();
  stream_.write(hold_);
  hold_.clear();
}

// One pass over what has arrived. Runs of messages that go to the client leave in one write.
std::size_t ClientSession::relay(Backend& backend, Bytes bytes) {
  const Uncork uncork{stream_};
  // they are taken out of the answer, which leaves in one write all the same
  if (reports_from_another_) stream_.cork();
  std::size_t pos = 0;
  std::size_t from = 0; // [from, pos) goes to the client
  const auto flush = [&](std::size_t next) {
    forward(bytes.subspan(from, pos - from));
    from = next;
  };
  while (pos < bytes.size()) {
    if (server_left_ > 0) {
      const std::size_t count = std::min(server_left_, bytes.size() - pos);
      server_left_ -= count;
      if (!server_forward_) flush(pos + count);
      pos += count;
      continue;
    }
    const Bytes rest = bytes.subspan(pos);
    const wire::FrameHeader header = wire::peek_frame(wire::Direction::FromServer, rest);
    if (header.status == wire::FrameStatus::NeedMore) break;
    if (header.status == wire::FrameStatus::Violation || !header.known) {
      flush(pos);
      lose_exchange(backend,
                    make_error(sqlstate::kProtocolViolation,
                               fmt::format("node {} sent an invalid message", backend.node())));
      return bytes.size();
    }
    if (tracker_.idle() && !tracker_.skipping() && !is_unasked(header.tag)) {
      // Nothing is under way: the client has its answer, and nobody must take this for one.
      flush(pos);
      on_backend_lost(
          backend, make_error(sqlstate::kProtocolViolation,
                              fmt::format("node {} sent message \"{}\" that nothing had asked for",
                                          backend.node(), printable(header.tag))));
      return bytes.size();
    }
    const std::size_t total = header.total();
    // Rows, too, go whole: behind half of one a client could not be told that its server is lost.
    if (total > rest.size() && total <= kMaxLookedAt) break;
    const bool bulk = header.tag == 'D' || header.tag == 'd';
    if (bulk && begun_ && !discarding_ && tracker_.executing()) {
      // The hot path of large results: nothing to learn from a row.
      const std::size_t here = std::min(total, rest.size());
      server_left_ = total - here;
      server_forward_ = true;
      pos += here;
      continue;
    }
    // with it the connection may go, and none of this
    if (header.tag == 'E' && tracker_.idle()) flush(pos);
    const bool whole = total <= rest.size();
    const Bytes message = rest.first(std::min(total, rest.size()));
    bool to_client = on_reply(backend, header.tag, message);
    if (state_ == ClientState::Closing || active_ != &backend) return bytes.size();
    const bool ready = std::exchange(ready_seen_, false);
    if (ready && std::exchange(reports_from_another_, false) && to_client &&
        !state_of_session_.owes_startup()) {
      flush(pos);
      tell_new_defaults(backend);
    }
    if (ready && to_client && listening_ != nullptr && ready_status_ == 'I') {
      flush(pos);
      to_client = !await_own_notifications();
    }
    if (ready && to_client && state_of_session_.owes_startup() && tracker_.idle() &&
        ready_status_ != 'E') {
      flush(pos);
      restore_startup(backend);
      return pos + message.size();
    }
    if (!whole) {
      server_left_ = total - rest.size();
      server_forward_ = to_client;
    }
    if (!to_client) flush(pos + message.size());
    pos += message.size();
    if (!instead_.empty()) forward(as_bytes(std::exchange(instead_, {})));
    if (std::exchange(stands_for_parse_, false)) {
      std::string complete;
      wire::encode_parse_complete(complete);
      forward(as_bytes(complete));
    }
    if (ready) {
      flush(pos);
      settle(backend);
      if (state_ == ClientState::Closing || active_ != &backend) return bytes.size();
    }
  }
  flush(pos);
  if (tracker_.unsynced()) active_at_ = services_.runtime.loop().now();
  // the replies of an unfinished batch are all there
  if (tracker_.idle() && (!in_.empty() || input_ended_)) schedule_pump();
  return pos;
}

// True if the message goes to the client.
bool ClientSession::on_reply(Backend& backend, char tag, Bytes message) {
  if (tag == 'N' || tag == 'A')
    return !discarding_ && !(tag == 'N' && is_farewell(message)) && !is_heard_twice(tag, message);
  if (tag == 'S') return on_parameter(backend, message);
  // no login is under way: not for the client
  if (tag == 'K' || tag == 'R' || tag == 'v') return false;
  const bool idle = tracker_.idle() && !tracker_.unsynced() && server_left_ == 0;
  const Progress progress = tracker_.feed(tag);
  using Event = Progress::Event;
  switch (progress.event) {
  case Event::Unexpected:
    if (idle) {
      on_backend_lost(
          backend, make_error(sqlstate::kProtocolViolation,
                              fmt::format("node {} sent message \"{}\" that nothing had asked for",
                                          backend.node(), printable(tag))));
      return false;
    }
    lose_exchange(backend, make_error(sqlstate::kProtocolViolation,
                                      fmt::format("node {} sent message \"{}\" out of turn",
                                                  backend.node(), printable(tag))));
    return false;
  case Event::Parsed:
  case Event::Closed:
    if (!discarding_) names_.succeeded(backend);
    return !progress.hidden && !discarding_;
  case Event::ParsedAlready:
    if (discarding_) return false;
    names_.succeeded(backend);
    stands_for_parse_ = true;
    return false;
  case Event::StatementDone:
    if (progress.hidden) {
      if (opening_left_ > 0) --opening_left_;
      return false;
    }
    if (!written_.none()) forget_written();
    if (!discarding_) on_statement_done(message, tag);
    [[fallthrough]];
  case Event::Answer:
  case Event::CopyIn:
    // no other question of pgweir's own goes with what a client asks
    if (progress.hidden && tag == 'D') note_xid(message);
    if (progress.hidden) return false;
    if (!discarding_) begin_answer();
    return !discarding_;
  case Event::Error: return on_error_reply(backend, message, progress);
  case Event::Ready: {
    const auto status = wire::parse_ready_for_query(message.subspan(5));
    if (!status) {
      lose_exchange(backend, make_error(sqlstate::kProtocolViolation,
                                        fmt::format("node {} sent an invalid ReadyForQuery",
                                                    backend.node())));
      return false;
    }
    if (pool_mode_ == PoolMode::Statement && *status != 'I') {
      backend.status = *status;
      fail(make_fatal(sqlstate::kFeatureNotSupported,
                      "transaction blocks not allowed in statement pooling mode",
                      "pool_mode is statement."));
      return false;
    }
    ready_status_ = *status;
    ready_seen_ = true;
    ++exchanges_ended_;
    // Before the client hears of it: what it does next, wherever, is to see it.
    if (*status == 'I') publish_login_change();
    if (*status == 'I' && std::exchange(catalog_changed_, false))
      services_.resolver.catalog_changed();
    if (*status == 'I' && !batch_.aside) forget_written();
    if (listening_ != nullptr && !discarding_ && !batch_.aside) settle_listening(backend);
    if (!discarding_) begin_answer();
    return !discarding_ && opening_left_ == 0 && !batch_.aside;
  }
  case Event::Other:
    if (tag == 't' && !discarding_) note_parameter_types(message);
    if (tag == 'T' &&
        (progress.of == Sent::DescribeStatement || progress.of == Sent::DescribePortal))
      note_shape(backend, message);
    return !progress.hidden && !discarding_;
  }
  return true;
}

bool ClientSession::on_error_reply(Backend& backend, Bytes message, const Progress& progress) {
  const auto fields = wire::parse_error_fields(message.subspan(5));
  const std::string_view sqlstate = fields ? fields->sqlstate : std::string_view();
  instead_ = error_for_client(message, progress, sqlstate);
  names_.skipped(progress.skipped_parses + progress.skipped_closes, progress.of == Sent::Parse);
  const bool unusable = note_unusable(backend, progress, sqlstate);
  if (unusable && heals(backend)) return false;
  const bool fatal = fields && (fields->severity == "FATAL" || fields->severity == "PANIC");
  // An error of the text itself: no code of the user's has run. What that has done to the session
  // no rollback takes back.
  failed_early_ = fields && fields->where.empty() && is_early(sqlstate);
  failed_in_text_ = failed_early_ && points_at_text(message);
  // What code of the user's has prepared or deallocated before it failed stays so.
  const bool ran = !failed_early_ || completed_any_;
  if (ran && routing_.opaque_state && !before_.opaque_state && !names_.empty())
    names_in_doubt_ = stirred_ = true;
  services_.rows.counts(backend.node())
      .count(error_class(fields ? fields->severity : std::string_view()));
  if (discarding_) return instead_.clear(), false;
  const bool primary = backend.node() == services_.cluster.nodes().primary;
  // A block that a standby does not take is opened elsewhere, whatever its reason.
  const bool unopened = opening_left_ > 0 && retries_ < kMaxRetries;
  const bool again =
      batch_.aside
          ? may_rerun_in_block(sqlstate)
          : unopened || may_retry(sqlstate, fatal, status_ == 'I' || block_can_move(), retries_);
  if (batch_.retained && !batch_.for_healing && !begun_ && again) {
    log::print(log::Level::Info, log_context(),
               "node {} refused a read with {}: it is run again on another node", backend.node(),
               sqlstate);
    discarding_ = true;
    hold_.clear();
    instead_.clear();
    retry_on_primary_ = !is_recovery_conflict(sqlstate);
    return false;
  }
  if (fatal) backend.farewell = fields->to_error();
  // on_backend_lost makes an ERROR of it
  if (fatal && !primary && batch_.retained && !batch_.for_healing) return instead_.clear(), false;
  if (fatal && is_end_of_server(sqlstate)) { // so here: whether the client can stay is known there
    instead_.clear();
    // Nothing is under way, and nothing new shall be sent there while the end of the connection is
    // still on its way.
    if (tracker_.idle() && !tracker_.unsynced())
      on_backend_lost(backend, make_error(sqlstate::kConnectionFailure, backend.farewell.message));
    return false;
  }
  failed_ = true;
  completed_any_ = ran;
  // the server has never seen that BEGIN
  if (progress.hidden && begins_behind_injected_ && opening_left_ == 0) opening_left_ = 1;
  begin_answer();
  if (fatal) {
    // The server ends this connection and says why; the client is told in the server's words if its
    // state dies with it. the client has been silent since: its own limit, and its end
    const bool idle_timeout = sqlstate == "57P05";
    // Nobody waits, and nothing is lost with it: a new connection will do.
    if (tracker_.idle() && nothing_is_lost_with(backend) && !idle_timeout) return false;
    log::print(log::Level::Log, log_context(), "node {} ends the session: {}", backend.node(),
               backend.farewell.one_line());
    told_fatal_ = true;
  }
  return instead_.empty();
}

// The input is looked at again once the bytes at hand have been dealt with.
void ClientSession::schedule_pump() {
  if (pump_scheduled_) return;
  pump_scheduled_ = true;
  services_.runtime.loop().defer([this, alive = std::weak_ptr<char>(alive_)] {
    if (alive.expired()) return;
    pump_scheduled_ = false;
    pump();
  });
}

// A backend of the set that is not in an exchange, or an idle session's.
std::size_t ClientSession::relay_idle(Backend& backend, Bytes bytes) {
  std::size_t pos = 0;
  while (pos < bytes.size()) {
    const Bytes rest = bytes.subspan(pos);
    const wire::FrameHeader header = wire::peek_frame(wire::Direction::FromServer, rest);
    if (header.status == wire::FrameStatus::NeedMore ||
        (header.status == wire::FrameStatus::Ok && header.total() > rest.size() &&
         header.total() <= kMaxLookedAt))
      break;
    // the end of the connection follows: nothing new shall be sent there meanwhile
    if (header.status == wire::FrameStatus::Ok && header.tag == 'E') {
      const auto fields =
          wire::parse_error_fields(rest.subspan(5, std::min(header.total(), rest.size()) - 5));
      on_backend_lost(backend, make_error(sqlstate::kConnectionFailure,
                                          fields ? std::string(fields->message)
                                                 : "the server ended the connection"));
      return bytes.size();
    }
    if (header.status != wire::FrameStatus::Ok || header.total() > rest.size() ||
        (header.tag != 'A' && header.tag != 'N' && header.tag != 'S')) {
      on_backend_lost(backend,
                      make_error(sqlstate::kProtocolViolation,
                                 fmt::format("node {} sent a message that nothing had asked for",
                                             backend.node())));
      return bytes.size();
    }
    const Bytes message = rest.first(header.total());
    const bool told = header.tag == 'A' ? !is_heard_twice(header.tag, message)
                                        : header.tag == 'N' &&
                                              backend.node() == services_.cluster.nodes().primary;
    if (told) stream_.write(message);
    if (header.tag == 'S' && on_parameter(backend, message)) stream_.write(message);
    pos += message.size();
  }
  return pos;
}

void ClientSession::on_backend_drained(Backend& backend) {
  static_cast<void>(backend);
  if (state_ == ClientState::Closing) return;
  if (!input_ended_) stream_.resume_reading();
  if (!in_.empty()) schedule_pump();
}

} // namespace weir::child
