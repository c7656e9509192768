#include "watchdog/etcd_member/disk_reserve.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <filesystem>

#include "common/base/log.h"
#include "common/base/unique_fd.h"

namespace weir::watchdog {

void DiskReserve::update(Monotonic now) {
  std::error_code error;
  const std::uint64_t available = std::filesystem::space(folder_, error).available;
  if (error) return; // EtcdMember reports the folder
  if (available < kFreeBelow && ::unlink(file_.c_str()) == 0)
    log::warning("watchdog: the disk is full; freed the {} MB of \"{}\" so that etcd can continue",
                 kSize / kMegabyte, file_);
  const bool is_taken = std::filesystem::file_size(file_, error) == kSize;
  if (is_taken || available < kTakeAbove || now < retry_at_) return;
  const UniqueFd file(::open(file_.c_str(), O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600));
  // Unlike posix_fallocate(), this never writes the blocks, which would stall the watchdog.
  if (file.valid() && ::fallocate(file.get(), 0, 0, kSize) == 0) return;
  if (errno == EINTR) return;
  log::info("watchdog: could not reserve disk space for etcd in \"{}\": {}", file_,
            std::strerror(errno));
  retry_at_ = now + std::chrono::hours(24);
}

} // namespace weir::watchdog
