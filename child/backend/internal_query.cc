#include "child/backend/internal_query.h"

#include <algorithm>
#include <utility>

#include "child/backend/detached_cancels.h"
#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/sqlstate.h"
#include "common/wire/backend.h"
#include "common/wire/frame.h"

namespace weir::child {

InternalQuery::InternalQuery(const BackendServices& services, Backend& backend,
                             std::string messages, int ready_expected, Done done)
    : services_(services), backend_(&backend), messages_(std::move(messages)),
      ready_asked_(ready_expected), ready_expected_(ready_expected),
      started_ms_(monotonic_milliseconds(monotonic_now())), done_(std::move(done)) {}

InternalQuery* InternalQuery::start(const BackendServices& services, Backend& backend,
                                    std::string messages, int ready_expected, Done done,
                                    Milliseconds timeout) {
  // owns itself: see finish()
  auto* query =
      new InternalQuery(services, backend, std::move(messages), ready_expected, std::move(done));
  if (timeout == Milliseconds::zero())
    timeout = Milliseconds(services.runtime.config().internal_query_timeout);

  query->deadline_.set(services.runtime.loop(), [query, timeout] { query->time_out(timeout); });
  query->deadline_.arm(timeout);
  backend.set_user(query);
  backend.resume_reading();
  backend.send(query->messages_); // a broken connection shows at the next read
  return query;
}

void InternalQuery::abandon() {
  done_ = nullptr;
  finish();
}

std::size_t InternalQuery::on_backend_bytes(Backend& backend, Bytes bytes) {
  std::size_t taken = 0;
  if (missing_ > 0) { // of a message that is longer than what is read at once
    taken = std::min(missing_, bytes.size());
    if (!skips_) long_ += as_text(bytes.first(taken));
    missing_ -= taken;
    if (missing_ > 0) return taken;
    const std::string whole = std::exchange(long_, {});
    if (!skips_) on_backend_bytes(backend, as_bytes(whole)); // a row: it ends nothing
  }
  while (backend_ != nullptr) {
    const Bytes rest = bytes.subspan(taken);
    const wire::FrameHeader header = wire::peek_frame(wire::Direction::FromServer, rest);
    if (header.status == wire::FrameStatus::NeedMore ||
        (header.status == wire::FrameStatus::Ok && header.total() > rest.size() &&
         header.total() <= Runtime::kReadSize))
      break;
    if (header.status == wire::FrameStatus::Ok && header.total() > rest.size()) {
      missing_ = header.total() - rest.size();
      skips_ = bytes_ + header.total() > kMaxBytes;
      if (skips_)
        bytes_ = kMaxBytes + 1; // what comes behind it would be half an answer
      else
        long_ = as_text(rest);
      return bytes.size();
    }
    if (header.status != wire::FrameStatus::Ok ||
        !take(backend, header.tag, rest.subspan(5, header.total() - 5))) {
      backend.give_up(make_error(sqlstate::kProtocolViolation,
                                 backend.name() + " sent an invalid response to an internal query"),
                      CloseCause::UnexpectedData);
      return bytes.size();
    }
    if (header.tag == 'A' && (bytes_ += header.total()) <= kMaxBytes)
      result_.notifications.emplace_back(as_text(rest.first(header.total())));
    taken += header.total();
    if (ready_expected_ == 0) {
      // Nothing more was asked: what stands behind must not become the answer to the next user's
      // question.
      if (const auto fault = fault_after_reply(bytes.subspan(taken))) {
        backend.give_up(
            make_error(sqlstate::kProtocolViolation,
                       backend.name() +
                           " sent unexpected data after its response to an internal query"),
            *fault);
        return bytes.size();
      }
      if (sends_again()) break;
      backend.put_back(bytes.subspan(taken));
      finish();
      return bytes.size();
    }
  }
  return taken;
}

bool InternalQuery::take(Backend& backend, char tag, Bytes body) {
  switch (tag) {
  case 'Z': {
    const auto ready = wire::parse_ready_for_query(body);
    if (!ready) return false;
    result_.status = *ready;
    backend.status = *ready;
    --ready_expected_;
    return true;
  }
  case 'E': {
    const auto fields = wire::parse_error_fields(body);
    if (!fields) return false;
    if (!result_.error) result_.error = fields->to_error();
    return true;
  }
  case 'S': {
    const auto parameter = wire::parse_parameter_status(body);
    if (!parameter || !backend.parameters.note(parameter->name, parameter->value)) return false;
    if (result_.parameters.size() >= ReportedParameters::kMaxNames) return false;
    result_.parameters.emplace_back(parameter->name, parameter->value);
    return true;
  }
  case 'D': {
    bytes_ += body.size();
    if (bytes_ > kMaxBytes) return true;
    const auto row = wire::parse_data_row(body);
    if (!row) return false;
    result_.rows.emplace_back(row->values.begin(), row->values.end());
    return true;
  }
  case 't': result_.shapes.push_back(0); return true;
  case 'T':
    if (!result_.shapes.empty()) result_.shapes.back() = shape_of(body);
    return true;
  default: return true;
  }
}

// A limit that is longer than this has been reached for a reason.
bool InternalQuery::sends_again() {
  constexpr std::int64_t kPatienceMs = 1000;
  if (!result_.error || result_.error->sqlstate != sqlstate::kQueryCanceled ||
      result_.status != 'I')
    return false;
  if (tries_ >= kMaxTries || monotonic_milliseconds(monotonic_now()) - started_ms_ > kPatienceMs)
    return false;
  ++tries_;
  ready_expected_ = ready_asked_;
  result_.error.reset();
  result_.rows.clear();
  result_.shapes.clear();
  backend_->send(messages_);
  return true;
}

void InternalQuery::on_backend_lost(Backend&, const Error& error) {
  result_.lost = true;
  // The server's last word tells more; but kAdminShutdown is here what pgweir itself ends a
  // connection with.
  Error why = error;
  if (result_.error && result_.error->severity == Severity::Fatal &&
      why.sqlstate != sqlstate::kAdminShutdown)
    why.message = result_.error->message;
  result_.error = std::move(why);
  finish();
}

void InternalQuery::time_out(Milliseconds timeout) {
  if (backend_ == nullptr) return;
  Backend& backend = *backend_;
  const Error error =
      make_error(sqlstate::kConnectionFailure,
                 fmt::format("node {} did not answer an internal query within {} ms",
                             backend.node(), timeout.count()),
                 {},
                 timeout.count() == services_.runtime.config().internal_query_timeout
                     ? "See internal_query_timeout."
                     : "");
  log::warning("{}: closing the connection to database \"{}\" (pid {})", error.message,
               backend.key().database, backend.pid);
  result_.timed_out = true;
  if (!backend.alive()) return on_backend_lost(backend, error);
  // A server that waits for a lock does not notice that the connection is closed.
  if (!backend.has_moved()) services_.detached_cancels.start(backend);
  backend.give_up(error, CloseCause::Unresponsive);
}

void InternalQuery::finish() {
  if (backend_ == nullptr) return;
  if (backend_->user() == this) backend_->set_user(nullptr);
  backend_ = nullptr;
  Done done = std::move(done_);
  services_.runtime.loop().destroy_later(std::unique_ptr<InternalQuery>(this));
  if (done) done(result_);
}

} // namespace weir::child
