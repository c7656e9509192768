#include "child/runtime/thread_pool.h"

#include <sys/eventfd.h>

#include <csignal>
#include <list>
#include <mutex>
#include <thread>

#include "common/base/sqlstate.h"
#include "common/base/unique_fd.h"

namespace weir::child {

struct ThreadPool::Queues {
  struct Task {
    std::function<void()> job;
    std::weak_ptr<void> wanted;
    std::function<void(const Status&)> done;
  };

  std::mutex mutex;
  std::list<Task> waiting;
  std::list<Task> finished;
  int threads = 0;
  UniqueFd wake{::eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC)};
};

void ThreadPool::submit(std::function<void()> job, CallbackGuard& guard,
                        std::function<void(const Status&)> done) {
  const auto refuse = [&](std::string cause) {
    loop_.defer(
        guard.wrap([done, error = make_error(sqlstate::kOutOfMemory, "could not start a thread",
                                             std::move(cause))] { done(fail(error)); }));
  };
  if (queues_ == nullptr) {
    auto queues = std::make_shared<Queues>();
    if (!queues->wake.valid()) return refuse("No file descriptor is free.");
    queues_ = std::move(queues);
    on_finished_.watch_read(loop_, queues_->wake.get(), [this] { deliver(); });
  }
  const std::lock_guard lock(queues_->mutex);
  try {
    if (queues_->threads < kMaxThreads) {
      // Detached, because a call that hangs must not keep the process from exiting.
      std::thread(work, queues_).detach();
      ++queues_->threads;
    }
  } catch (const std::system_error& error) {
    if (queues_->threads == 0) return refuse(error.what());
  }
  queues_->waiting.remove_if([](const Queues::Task& task) { return task.wanted.expired(); });
  queues_->waiting.push_back({std::move(job), guard.token(), std::move(done)});
}

void ThreadPool::work(const std::shared_ptr<Queues>& queues) {
  sigset_t all;
  sigfillset(&all);
  pthread_sigmask(SIG_BLOCK, &all, nullptr);
  std::unique_lock lock(queues->mutex);
  while (!queues->waiting.empty()) {
    Queues::Task task = std::move(queues->waiting.front());
    queues->waiting.pop_front();
    lock.unlock();
    if (!task.wanted.expired()) task.job();
    lock.lock();
    queues->finished.push_back(std::move(task));
    ::eventfd_write(queues->wake.get(), 1);
  }
  --queues->threads;
}

void ThreadPool::deliver() {
  eventfd_t count = 0;
  ::eventfd_read(queues_->wake.get(), &count);
  std::list<Queues::Task> finished;
  {
    const std::lock_guard lock(queues_->mutex);
    finished.swap(queues_->finished);
  }
  for (const Queues::Task& task : finished) {
    if (!task.wanted.expired()) task.done({});
  }
}

} // namespace weir::child
