#include "parent/lone_signals.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <cstring>
#include <utility>

#include "common/base/log.h"

namespace weir::parent {
namespace {

constexpr std::array kStopSignals{SIGTERM, SIGINT, SIGQUIT};
constexpr std::chrono::seconds kTogether{1};

using PidAndSignal = std::array<int, 2>;

// A signal handler can get its descriptor in no other way.
volatile std::sig_atomic_t forwarding_fd = -1; // NOLINT(*-avoid-non-const-global-variables)

void forward_to_parent(int signal) {
  const int saved = errno;
  const PidAndSignal message{::getpid(), signal};
  [[maybe_unused]] const auto written = ::write(forwarding_fd, message.data(), sizeof message);
  errno = saved;
}

} // namespace

void LoneSignals::start(EventLoop& loop, Action act) {
  std::array<int, 2> ends{};
  if (::pipe2(ends.data(), O_CLOEXEC | O_NONBLOCK) != 0)
    return log::warning(
        "could not create a pipe, so only the main process will handle stop signals: {}",
        std::strerror(errno));
  read_end_ = UniqueFd(ends[0]);
  write_end_ = UniqueFd(ends[1]);
  act_ = std::move(act);
  readable_.watch_read(loop, read_end_.get(), [this] { receive(); });
  decision_.set(loop, [this] { decide(); });
  for (std::size_t i = 0; i < kStopSignals.size(); ++i)
    own_signals_.at(i).watch(loop, kStopSignals.at(i),
                             [this] { last_own_signal_ = monotonic_now(); });
}

void LoneSignals::forward() const {
  forwarding_fd = write_end_.get();
  for (const int signal : kStopSignals) std::signal(signal, forward_to_parent);
}

void LoneSignals::receive() {
  PidAndSignal message{};
  if (::read(read_end_.get(), message.data(), sizeof message) != sizeof message) return;
  undecided_.push_back({message[0], message[1], monotonic_now()});
  decide();
}

void LoneSignals::decide() {
  while (!undecided_.empty()) {
    const Forwarded oldest = undecided_.front();
    const auto left = oldest.received + kTogether - monotonic_now();
    if (left.count() > 0) return decision_.arm(std::chrono::ceil<Milliseconds>(left));
    undecided_.pop_front();
    if (last_own_signal_ < oldest.received - kTogether) act_(oldest.pid, oldest.signal);
  }
}

} // namespace weir::parent
