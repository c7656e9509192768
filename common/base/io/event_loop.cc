#include "common/base/io/event_loop.h"

#include "common/base/check.h"

namespace weir {
namespace {

// Events of others than streams that may come in one turn.
constexpr int kOtherEvents = 16;

} // namespace

EventLoop::EventLoop() : base_(event_base_new()) {
  WEIR_CHECK(base_ != nullptr);
}

EventLoop::~EventLoop() {
  run_deferred();
  if (base_ != nullptr) event_base_free(base_);
}

void EventLoop::run() {
  while (!stopping_ && turn()) {
  }
}

bool EventLoop::turn() {
  outbox_.send();
  inbox_.signal_unread();
  const bool pending = !deferred_.empty() || !doomed_.empty();
  is_current_ = events_are_done_ = false;
  if (streams_heard_ >= room_ && room_ < kMostRoom) room_ = static_cast<std::uint16_t>(room_ * 2);
  streams_heard_ = 0;
  now_ = monotonic_now();
  const int result = event_base_loop(base_, EVLOOP_ONCE | (pending ? EVLOOP_NONBLOCK : 0));
  if (inbox_.has_waiting()) inbox_.deliver();
  events_are_done_ = true;
  run_deferred();
  outbox_.send();
  return result == 0 || !deferred_.empty() || !doomed_.empty();
}

bool EventLoop::has_heard_all() const {
  return events_are_done_ && streams_heard_ + kOtherEvents <= room_ && is_young_ &&
         monotonic_now() - now() < kMoment;
}

void EventLoop::run_deferred() {
  for (int round = 0; round < 64 && (!deferred_.empty() || !doomed_.empty()); ++round) {
    running_.swap(deferred_); // both keep their room
    for (auto& item : running_) item();
    running_.clear();
    auto doomed = std::move(doomed_);
    doomed_.clear();
    doomed.clear();
    if (doomed_.empty()) doomed_.swap(doomed); // to keep the room
  }
}

void EventLoop::abandon_inherited(EventLoop& inherited) {
  WEIR_CHECK(event_reinit(inherited.base_) == 0);
  // its signals would otherwise stand in the way of the new loop's
  event_base_free(inherited.base_);
  inherited.base_ = nullptr;
}

} // namespace weir
