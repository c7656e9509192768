// Owns a libevent event_base; runs deferred work at the end of a turn.
#pragma once

#include <event2/event.h>

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <utility>
#include <vector>

#include "common/base/clock.h"
#include "common/base/io/inbox.h"
#include "common/base/io/io_ring.h"
#include "common/base/io/outbox.h"

namespace weir {

class EventLoop {
public:
  EventLoop();
  ~EventLoop();
  // All events that were there when this turn began have been dealt with: what is left is deferred
  // work.
  bool events_are_done() const { return events_are_done_; }
  // A stream has something to be read.
  void heard_stream() {
    now();
    ++streams_heard_;
  }
  // Whatever had come on a stream a moment ago has been dealt with. Not known after a long wait:
  // others may have had the processor since it ended.
  bool has_heard_all() const;

  EventLoop(const EventLoop&) = delete;
  EventLoop& operator=(const EventLoop&) = delete;

  // Runs until stop(). Deferred work is done after each turn, so an object that dies inside its own
  // callback can be handed to defer() and is destroyed when no callback of it is on the stack.
  void run();
  // One turn of run(): waits until something happens. False: nothing is registered any more.
  bool turn();
  void stop() {
    stopping_ = true;
    event_base_loopbreak(base_);
  }

  void defer(std::function<void()> work) { deferred_.push_back(std::move(work)); }
  template <typename T> void destroy_later(std::unique_ptr<T> object) {
    doomed_.push_back(std::shared_ptr<void>(std::move(object)));
  }

  // The time when something first asked for it in this turn: of the events that are being dealt
  // with.
  Monotonic now() const {
    if (!is_current_) {
      const Monotonic asked = std::exchange(now_, monotonic_now());
      is_young_ = now_ - asked < kMoment;
      is_current_ = true;
    }
    return now_;
  }

  // Lets streams batch their reads and writes: see IoRing::open().
  Status use_io_uring() { return ring_.open(); }
  Inbox& inbox() { return inbox_; }
  Outbox& outbox() { return outbox_; }
  event_base* base() { return base_; }

  // For a freshly forked process: forgets the inherited base without disturbing the parent's
  // registrations (both share one epoll instance, so event_reinit comes first).
  static void abandon_inherited(EventLoop& inherited);

private:
  // libevent asks the system for so many events at first, and for twice as many after a turn that
  // had no room left.
  static constexpr std::uint16_t kFirstRoom = 32;
  static constexpr std::uint16_t kMostRoom = 4096;
  // Shorter than what a server takes to answer: what comes so shortly before a question could as
  // well come behind it.
  static constexpr std::chrono::microseconds kMoment{250};

  void run_deferred();

  event_base* base_;
  IoRing ring_;
  Inbox inbox_{ring_};
  Outbox outbox_{ring_};
  std::vector<std::function<void()>> deferred_;
  std::vector<std::function<void()>> running_; // of deferred_, empty between turns
  std::vector<std::shared_ptr<void>> doomed_;
  mutable Monotonic now_{}; // until it is current: when the system was asked for events
  mutable bool is_current_ = false;
  bool events_are_done_ = false;
  bool stopping_ = false;
  // the first event was dealt with a moment after the system was asked
  mutable bool is_young_ = false;
  std::uint16_t streams_heard_ = 0; // in this turn
  std::uint16_t room_ = kFirstRoom; // of how many events a turn can be told, at least
};

} // namespace weir
