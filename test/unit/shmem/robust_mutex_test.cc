#include "common/shmem/robust_mutex.h"

#include <gtest/gtest.h>

#include <atomic>

#include "test/unit/shmem/shared_object.h"

namespace weir::shmem {
namespace {

using SharedMutex = Shared<RobustMutex>;

bool is_clean(const RobustLock& lock) {
  return lock.held() && !lock.owner_died();
}

TEST(RobustMutex, locks_and_unlocks) {
  const SharedMutex mutex(SharedMutex::Start::Construct);
  for (int i = 0; i < 3; ++i) {
    EXPECT_TRUE(is_clean(RobustLock(*mutex, 1)));
  }
}

TEST(RobustMutex, does_not_wait_for_a_living_owner) {
  const SharedMutex mutex(SharedMutex::Start::Construct);
  const Shared<std::atomic<int>> step;
  Fork owner([&] {
    const RobustLock lock(*mutex, 1);
    if (!is_clean(lock)) _exit(1);
    *step = 1;
    while (*step != 2) usleep(1000);
  });
  while (*step != 1) usleep(1000);
  EXPECT_FALSE(RobustLock(*mutex, 1).held());
  {
    const RobustLock lock(*mutex);
    EXPECT_FALSE(lock.held());
  }
  *step = 2;
  EXPECT_TRUE(owner.ended_well());
  const RobustLock lock(*mutex);
  EXPECT_TRUE(lock.held());
  EXPECT_FALSE(lock.owner_died());
}

TEST(RobustMutex, tells_once_that_its_owner_died) {
  const SharedMutex mutex(SharedMutex::Start::Construct);
  Fork owner([&] {
    const RobustLock lock(*mutex, 1);
    if (!is_clean(lock)) _exit(1);
    die();
  });
  ASSERT_TRUE(owner.was_killed());
  {
    const RobustLock lock(*mutex);
    EXPECT_TRUE(lock.held());
    EXPECT_TRUE(lock.owner_died());
  }
  EXPECT_TRUE(is_clean(RobustLock(*mutex, 1)));
}

TEST(RobustMutex, tells_again_when_the_one_who_repairs_dies_too) {
  const SharedMutex mutex(SharedMutex::Start::Construct);
  Fork first([&] {
    const RobustLock lock(*mutex, 1);
    if (!is_clean(lock)) _exit(1);
    die();
  });
  ASSERT_TRUE(first.was_killed());
  Fork second([&] {
    const RobustLock lock(*mutex, 1);
    if (!lock.owner_died()) _exit(1);
    die();
  });
  ASSERT_TRUE(second.was_killed());
  EXPECT_TRUE(RobustLock(*mutex, 1).owner_died());
  EXPECT_TRUE(is_clean(RobustLock(*mutex, 1)));
}

} // namespace
} // namespace weir::shmem
