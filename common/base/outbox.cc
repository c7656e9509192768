#include "common/base/outbox.h"

#include <liburing.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "common/base/check.h"
#include "common/base/sqlstate.h"
#include "common/base/stream.h"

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

void Outbox::CloseRing::operator()(io_uring* ring) const {
  io_uring_queue_exit(ring);
  delete ring;
}

Status Outbox::open() {
  if (is_io_uring_fatal())
    return fail(make_error(sqlstate::kFeatureNotSupported, "a seccomp filter forbids it"));
  auto ring = std::make_unique<io_uring>();
  if (const int result = io_uring_queue_init(kMost, ring.get(), 0); result < 0)
    return fail(make_error(sqlstate::kFeatureNotSupported, std::strerror(-result)));
  ring_.reset(ring.release());
  if ((ring_->features & IORING_FEAT_NATIVE_WORKERS) != 0) return {};
  ring_.reset();
  return fail(make_error(sqlstate::kFeatureNotSupported, "Linux is older than 5.12"));
}

void Outbox::add(Stream& stream, Bytes bytes) {
  items_.push_back({&stream, bytes_.size(), bytes.size()});
  bytes_.append(as_text(bytes));
  if (items_.size() == kMost) send();
}

void Outbox::send() {
  for (std::size_t i = items_.size() > 1 ? send_together() : 0; i < items_.size(); ++i)
    items_[i].stream->send(bytes_of(items_[i]));
  items_.clear();
  bytes_.clear();
}

// Returns how many of the first items were dealt with. With MSG_DONTWAIT each is over when it has
// been submitted, also where the socket is full.
std::size_t Outbox::send_together() {
  for (Item& item : items_) {
    io_uring_sqe* entry = io_uring_get_sqe(ring_.get());
    io_uring_prep_send(entry, item.stream->fd(), bytes_of(item).data(), item.size,
                       MSG_NOSIGNAL | MSG_DONTWAIT);
    io_uring_sqe_set_data(entry, &item);
  }
  const auto submitted = static_cast<std::size_t>(std::max(io_uring_submit(ring_.get()), 0));
  for (std::size_t seen = 0; seen < submitted;) {
    io_uring_cqe* done = nullptr;
    const int waited = io_uring_wait_cqe(ring_.get(), &done);
    if (waited == -EINTR) continue;
    WEIR_CHECK(waited == 0);
    const Item& item = *static_cast<const Item*>(io_uring_cqe_get_data(done));
    item.stream->sent(bytes_of(item), done->res);
    io_uring_cqe_seen(ring_.get(), done);
    ++seen;
  }
  // The others are still in the ring, and must not go a second time.
  if (submitted < items_.size()) ring_.reset();
  return submitted;
}

} // namespace weir
