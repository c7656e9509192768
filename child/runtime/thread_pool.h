// Runs blocking calls off the event loop. Threads start on demand and end when the queue is empty.
#pragma once

#include <functional>
#include <memory>

#include "child/runtime/callback_guard.h"
#include "common/base/io/event.h"
#include "common/base/result.h"

namespace weir::child {

class ThreadPool {
public:
  static constexpr int kMaxThreads = 8;

  explicit ThreadPool(EventLoop& loop) : loop_(loop) {}

  // `job` returns a Result. It must own everything that it uses, because it can outlive the pool.
  // `done` runs on the event loop unless `guard` is cancelled first. A cancelled job that has not
  // started is dropped.
  template <typename Job, typename Done> void run(Job job, CallbackGuard& guard, Done done) {
    const auto result = std::make_shared<decltype(job())>();
    submit([job = std::move(job), result] { *result = job(); }, guard,
           [done = std::move(done), result](const Status& started) {
             if (!started) *result = fail(started.error());
             done(*result);
           });
  }

private:
  struct Queues;
  void submit(std::function<void()> job, CallbackGuard& guard,
              std::function<void(const Status&)> done);
  static void work(const std::shared_ptr<Queues>& queues);
  void deliver();

  EventLoop& loop_;
  std::shared_ptr<Queues> queues_;
  FdEvent on_finished_;
};

} // namespace weir::child
