#include "common/base/io/io_ring.h"

#include <liburing.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>

#include "common/base/check.h"
#include "common/base/sqlstate.h"

namespace weir {
namespace {

// A seccomp filter may kill the process that calls io_uring, so another process tries it first.
bool is_io_uring_fatal() {
  if (::prctl(PR_GET_SECCOMP) <= 0) return false;
  const pid_t pid = ::fork();
  if (pid == 0) {
    ::prctl(PR_SET_DUMPABLE, 0);
    io_uring ring{};
    if (io_uring_queue_init(1, &ring, 0) == 0) {
      io_uring_prep_nop(io_uring_get_sqe(&ring));
      io_uring_submit(&ring);
    }
    ::_exit(0);
  }
  int status = -1;
  while (pid > 0 && ::waitpid(pid, &status, 0) < 0 && errno == EINTR) {
  }
  return status != 0;
}

} // namespace

void IoRing::CloseRing::operator()(io_uring* ring) const {
  io_uring_queue_exit(ring);
  delete ring;
}

Status IoRing::open() {
  if (is_io_uring_fatal())
    return fail(make_error(sqlstate::kFeatureNotSupported, "a seccomp filter blocks it"));
  auto ring = std::make_unique<io_uring>();
  if (const int result = io_uring_queue_init(kEntries, ring.get(), 0); result < 0)
    return fail(make_error(sqlstate::kFeatureNotSupported, std::strerror(-result)));
  ring_.reset(ring.release());
  if ((ring_->features & IORING_FEAT_NATIVE_WORKERS) != 0) return {};
  ring_.reset();
  return fail(make_error(sqlstate::kFeatureNotSupported, "Linux is older than 5.12"));
}

void IoRing::queue_send(int fd, Bytes bytes) {
  io_uring_sqe* entry = io_uring_get_sqe(ring_.get());
  io_uring_prep_send(entry, fd, bytes.data(), bytes.size(), MSG_NOSIGNAL | MSG_DONTWAIT);
  entry->user_data = queued_++;
}

void IoRing::queue_receive(int fd, std::span<std::byte> into) {
  io_uring_sqe* entry = io_uring_get_sqe(ring_.get());
  io_uring_prep_recv(entry, fd, into.data(), into.size(), MSG_DONTWAIT);
  entry->user_data = queued_++;
}

// With MSG_DONTWAIT an operation is complete once it is submitted, so nothing here waits.
std::span<const int> IoRing::run() {
  const auto submitted = static_cast<std::size_t>(std::max(io_uring_submit(ring_.get()), 0));
  for (std::size_t seen = 0; seen < submitted;) {
    io_uring_cqe* done = nullptr;
    const int waited = io_uring_wait_cqe(ring_.get(), &done);
    if (waited == -EINTR) continue;
    WEIR_CHECK(waited == 0);
    results_[done->user_data] = done->res;
    io_uring_cqe_seen(ring_.get(), done);
    ++seen;
  }
  // The others are still in the ring, and the caller repeats them with plain system calls.
  if (submitted < std::exchange(queued_, 0)) ring_.reset();
  return std::span(results_).first(submitted);
}

} // namespace weir
