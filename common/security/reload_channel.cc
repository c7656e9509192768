#include "common/security/reload_channel.h"

#include <sys/mman.h>

#include <atomic>
#include <new>
#include <utility>

#include "common/base/sqlstate.h"
#include "common/shmem/published.h"
#include "common/shmem/views/node_view.h"

namespace weir::security {

struct ReloadChannel::Shared {
  struct Ended {
    std::uint64_t attempt = 0;
    bool succeeded = false;
    shmem::FixedText<1000> error;
  };

  std::atomic<std::uint64_t> version{0}; // its lowest bit selects the current record
  std::atomic<std::uint64_t> begun{0};
  shmem::Published<Ended> ended;
};

ReloadChannel::ReloadChannel(std::shared_ptr<Shared> shared, MemoryFile even, MemoryFile odd)
    : shared_(std::move(shared)), records_{std::move(even), std::move(odd)} {}

Result<std::unique_ptr<ReloadChannel>> ReloadChannel::create() {
  Result<MemoryFile> even = MemoryFile::create();
  if (!even) return fail(even.error());
  Result<MemoryFile> odd = MemoryFile::create();
  if (!odd) return fail(odd.error());
  void* memory =
      ::mmap(nullptr, sizeof(Shared), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
  if (memory == MAP_FAILED)
    return fail(make_error(sqlstate::kInternalError, "could not map shared memory for reloads"));
  std::shared_ptr<Shared> shared(new (memory) Shared,
                                 [](Shared* mapped) { ::munmap(mapped, sizeof(Shared)); });
  return std::unique_ptr<ReloadChannel>(
      new ReloadChannel(std::move(shared), *std::move(even), *std::move(odd)));
}

Status ReloadChannel::publish(const Inputs& inputs) {
  const std::uint64_t next = shared_->version + 1;
  WEIR_TRY(records_[next % 2].replace(inputs.record()));
  shared_->version = next;
  return {};
}

Result<Inputs> ReloadChannel::accepted_inputs() const {
  for (;;) {
    const std::uint64_t version = shared_->version;
    const Result<std::string> record = records_[version % 2].read();
    std::atomic_thread_fence(std::memory_order_acquire);
    if (shared_->version != version) continue; // the parent may have begun to overwrite it
    if (!record) return fail(record.error());
    return Inputs::replay(*record);
  }
}

std::uint64_t ReloadChannel::begin_attempt() {
  return ++shared_->begun;
}

void ReloadChannel::end_attempt(const Status& outcome) {
  Shared::Ended ended;
  ended.attempt = shared_->begun;
  ended.succeeded = outcome.has_value();
  if (!outcome) ended.error.assign(outcome.error().one_line());
  shared_->ended.publish(ended);
}

std::uint64_t ReloadChannel::next_attempt() const {
  return shared_->begun + 1;
}

std::optional<Status> ReloadChannel::outcome_of(std::uint64_t attempt) const {
  Shared::Ended ended;
  if (!shared_->ended.read(ended) || ended.attempt < attempt) return std::nullopt;
  if (ended.succeeded) return Status();
  return fail(make_error(sqlstate::kInvalidParameterValue, std::string(ended.error.view())));
}

} // namespace weir::security
