// A process-shared robust mutex that nobody waits for: its owner's death is reported to the next
// one, who repairs what it guards.
#pragma once

#include <pthread.h>

#include <cerrno>

namespace weir::shmem {

class RobustMutex {
public:
  RobustMutex();
  RobustMutex(const RobustMutex&) = delete;
  RobustMutex& operator=(const RobustMutex&) = delete;

private:
  friend class RobustLock;
  pthread_mutex_t mutex_;
};

// Locks for the length of a scope, with a bounded number of tries: what such a mutex guards takes
// some instructions.
class RobustLock {
public:
  explicit RobustLock(RobustMutex& mutex, int tries = 1000);
  ~RobustLock();
  RobustLock(const RobustLock&) = delete;
  RobustLock& operator=(const RobustLock&) = delete;

  bool held() const { return result_ == 0 || owner_died(); }
  // It is held, and what it guards may be half changed. Should this process die as well before it
  // unlocks, the next one is told the same.
  bool owner_died() const { return result_ == EOWNERDEAD; }

private:
  pthread_mutex_t& mutex_;
  int result_ = EBUSY;
};

} // namespace weir::shmem
