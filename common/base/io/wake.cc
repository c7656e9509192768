#include "common/base/io/wake.h"

#include <sys/eventfd.h>

#include <cstdint>

#include "common/base/check.h"

namespace weir {
namespace {

// The eventfd's counter has the two kinds of wakes in its two halves.
constexpr std::uint64_t kSampleWake = std::uint64_t{1} << 32U;

} // namespace

Wake::Wake() : fd_(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) {
  WEIR_CHECK(fd_.valid());
}

void Wake::notify() const {
  const std::uint64_t one = 1;
  // EAGAIN: already full of wakes
  [[maybe_unused]] auto written = ::write(fd_.get(), &one, sizeof one);
}

void Wake::notify_sample() const {
  [[maybe_unused]] auto written = ::write(fd_.get(), &kSampleWake, sizeof kSampleWake);
}

bool Wake::drain() const {
  std::uint64_t count = 0;
  [[maybe_unused]] auto got = ::read(fd_.get(), &count, sizeof count);
  return count == 0 || count % kSampleWake != 0;
}

} // namespace weir
