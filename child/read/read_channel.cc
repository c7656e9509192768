#include "child/read/read_channel.h"

#include <algorithm>
#include <utility>

#include "child/read/read_channels.h"

namespace weir::child {

using DeclineCause = ChannelUser::Cause;

void ReadChannel::open(std::unique_ptr<Backend> backend) {
  backend_ = std::move(backend);
  backend_->set_user(this);
  round_trip_us_ = backend_->round_trip_us();
  progress_at_ = services_.runtime.loop().now();
}

bool ReadChannel::has_room(std::int64_t budget_us) const {
  const std::int64_t now_us = monotonic_microseconds(services_.runtime.loop().now());
  const std::int64_t age = sent_ > 0 ? now_us - queue_.front().sent_at_us - round_trip_us_ : 0;
  return state_ == State::Running &&
         child::has_room({age, unanswered_work_us_, queue_.size()}, budget_us);
}

std::size_t ReadChannel::add(const PlainRead& read, std::int64_t work_us, ChannelUser& user) {
  read.append_messages(*backend_, unsent_);
  // Generation 0: no session may use this unnamed statement, even if the read is never answered.
  if (read.form() == PlainRead::Form::Unnamed && backend_->prepared.empty())
    backend_->prepared.emplace(std::string(), 0);
  unanswered_work_us_ += work_us;
  queue_.push_back({&user, work_us});
  return queue_.size() - 1;
}

void ReadChannel::flush() {
  if (unsent_.empty()) return;
  const std::int64_t now_us = monotonic_microseconds(monotonic_now());
  for (; sent_ < queue_.size(); ++sent_) queue_[sent_].sent_at_us = now_us;
  backend_->send_soon(as_bytes(unsent_));
  unsent_.clear();
}

std::size_t ReadChannel::on_backend_bytes(Backend& /*backend*/, Bytes bytes) {
  using Kind = ReplySplitter::Kind;
  // The loop's time can be earlier than these replies.
  const std::int64_t now_us = monotonic_microseconds(monotonic_now());
  const std::size_t first = head_;
  std::size_t taken = 0;
  const auto unrequested = [&] {
    return fault_after_reply(bytes.subspan(taken)).value_or(CloseCause::UnexpectedData);
  };
  while (head_ < queue_.size() && taken < bytes.size()) {
    const auto [kind, size] = splitter_.next(bytes.subspan(taken));
    if (kind == Kind::NeedMore) break;
    if (kind == Kind::Invalid || head_ == sent_) {
      pool_.discard(close(), head_ == sent_ ? unrequested() : CloseCause::UnexpectedData);
      return bytes.size();
    }
    if (kind != Kind::Whole) decline(head_, DeclineCause::OwnReply);
    if (kind != Kind::LargePart) finish_head(bytes.subspan(taken, size), now_us);
    taken += size;
  }
  if (head_ > first) progress_at_ = services_.runtime.loop().now();
  if (head_ < queue_.size()) return taken;
  // A cancel request may still be on its way.
  if (state_ == State::Canceling) backend_->taint(CloseCause::Canceled);
  if (taken < bytes.size()) backend_->taint(unrequested());
  pool_.give_back(close());
  return bytes.size();
}

void ReadChannel::finish_head(Bytes reply, std::int64_t now_us) {
  ChannelUser::Timing timing{progress_at_, {}, state_ == State::Running ? 0 : head_age_us(now_us)};
  const Entry entry = queue_[head_];
  if (head_ == 0) {
    first_reply_at_us_ = now_us;
    owner_.add_start_delay(*backend_->home, head_age_us(now_us) - entry.work_us);
  } else {
    timing.work_us = (now_us - first_reply_at_us_) / static_cast<std::int64_t>(head_);
  }
  ++head_;
  if (state_ == State::Running) last_reply_at_us_ = now_us;
  unanswered_work_us_ -= entry.work_us;
  if (entry.user != nullptr) entry.user->on_reply(*backend_, reply, timing);
}

std::int64_t ReadChannel::head_age_us(std::int64_t now_us) const {
  return now_us - std::max(queue_[head_].sent_at_us + round_trip_us_, last_reply_at_us_);
}

void ReadChannel::on_backend_lost(Backend& backend, const Error& /*error*/) {
  services_.cluster.suspect(backend.node());
  services_.cluster.on_connection_lost(backend.node());
  if (head_ < sent_ && backend.close_cause() == CloseCause::ServerClosed)
    decline(head_, DeclineCause::Lost);
  pool_.discard(close(), CloseCause::ServerClosed);
}

void ReadChannel::check_progress() {
  if (head_ == sent_) return;
  const std::int64_t waited = head_age_us(monotonic_microseconds(services_.runtime.loop().now()));
  const Overdue overdue = judge_wait(waited);
  if (overdue == Overdue::No) return;
  if (overdue == Overdue::Close) return pool_.discard(close(), CloseCause::Unresponsive);
  if (state_ == State::Running) {
    state_ = State::Stalled;
    decline_from(head_ + 1);
    if (queue_[head_].user != nullptr) queue_[head_].user->on_overdue();
  }
  if (overdue != Overdue::Cancel) return;
  state_ = State::Canceling;
  decline(head_, DeclineCause::OwnRunTime, waited);
  cancel_head();
}

// Closing the connection would not be enough: the server would go on with the remaining reads, and
// they may wait for the same lock. So each check cancels one, until all are answered.
void ReadChannel::cancel_head() {
  if (cancel_ != nullptr) return;
  cancel_ = CancelRequest::start(
      services_, backend_->server, backend_->pid, backend_->cancel_key,
      [this](bool) { services_.runtime.loop().destroy_later(std::move(cancel_)); });
}

void ReadChannel::decline(std::size_t place, DeclineCause cause, std::int64_t stall_us) {
  if (ChannelUser* user = std::exchange(queue_[place].user, nullptr))
    user->on_declined(cause, stall_us);
}

void ReadChannel::decline_from(std::size_t place) {
  for (; place < queue_.size(); ++place) decline(place, DeclineCause::Other);
}

std::unique_ptr<Backend> ReadChannel::close() {
  decline_from(head_);
  owner_.on_closing(*this);
  cancel_.reset();
  splitter_ = {};
  unsent_.clear();
  queue_.clear();
  head_ = sent_ = 0;
  last_reply_at_us_ = 0;
  unanswered_work_us_ = 0;
  state_ = State::Running;
  return std::move(backend_);
}

} // namespace weir::child
