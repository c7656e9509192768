// Runs blocking calls off the event loop. Threads start on demand and end when the queue is empty.
#pragma once

#include <functional>
#include <map>
#include <memory>

#include "child/runtime/callback_guard.h"
#include "common/base/io/event.h"
#include "common/base/result.h"

namespace weir::child {

class ThreadPool {
public:
  static constexpr int kMaxThreads = 8;
  // Must own everything that it uses, because it can outlive the pool.
  using Job = std::function<Result<std::string>()>;
  using Done = std::function<void(const Result<std::string>&)>;

  explicit ThreadPool(EventLoop& loop) : loop_(loop) {}

  // `done` runs on the event loop unless `guard` is cancelled first. A cancelled job that has not
  // started is dropped.
  void run(Job job, CallbackGuard& guard, Done done);

private:
  struct Queues;
  static void work(const std::shared_ptr<Queues>& queues);
  void deliver();

  EventLoop& loop_;
  std::shared_ptr<Queues> queues_;
  FdEvent on_finished_;
};

} // namespace weir::child
