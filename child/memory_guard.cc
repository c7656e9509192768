#include "child/memory_guard.h"

#include <malloc.h>
#include <sys/resource.h>
#include <unistd.h>

#include <fstream>

#include "child/read/query_cache.h"
#include "child/session_table.h"
#include "common/base/io/cgroup.h"
#include "common/base/io/files.h"
#include "common/base/sqlstate.h"
#include "common/shmem/mapping.h"

namespace weir::child {
namespace {

std::uint64_t bytes_of_pages(std::uint64_t pages) {
  return pages * static_cast<std::uint64_t>(::sysconf(_SC_PAGESIZE));
}

std::uint64_t address_space_limit() {
  rlimit limit{};
  return ::getrlimit(RLIMIT_AS, &limit) == 0 && limit.rlim_cur != RLIM_INFINITY ? limit.rlim_cur
                                                                                : 0;
}

// The physical memory, or the lowest limit of this process's cgroup and its ancestors.
std::uint64_t machine_memory_limit() {
  std::uint64_t lowest =
      bytes_of_pages(static_cast<std::uint64_t>(std::max(::sysconf(_SC_PHYS_PAGES), 0L)));
  for (const std::string& group : cgroup_directories(read_text("/proc/self/cgroup"), "memory")) {
    for (const char* file : {"/memory.max", "/memory.limit_in_bytes"}) {
      if (std::uint64_t limit = 0; std::ifstream(group + file) >> limit)
        lowest = std::min(lowest, limit);
    }
  }
  return lowest;
}

std::string describe_shortage(MemoryShortage cause, const MemoryLimits& limits) {
  if (cause == MemoryShortage::Configured)
    return fmt::format("The state of all clients needs more than {} bytes.", limits.configured);
  if (cause == MemoryShortage::AddressSpace)
    return fmt::format("The child process has nearly used up its address space of {} bytes.",
                       limits.address_space);
  return fmt::format("pgweir has nearly used up the {} bytes of its machine or cgroup.",
                     limits.machine);
}

} // namespace

MemoryGuard::MemoryGuard(Runtime& runtime, SessionTable& sessions, QueryCache& cache)
    : runtime_(runtime), sessions_(sessions),
      cache_(cache), limits_{.machine = machine_memory_limit()} {
  check_soon_.arm(Milliseconds::zero());
}

void MemoryGuard::on_growth(std::size_t bytes) {
  constexpr std::size_t kCheckEvery = 1U << 20U;
  growth_ += bytes;
  if (growth_ >= kCheckEvery && !check_soon_.armed()) check_soon_.arm(Milliseconds::zero());
}

void MemoryGuard::on_wake() {
  const shmem::MemoryRow& row = runtime_.context().mapping->memory_row(runtime_.context().slot);
  if (row.largest_client > 0 && shortage(0) != MemoryShortage::None && !check_soon_.armed())
    check_soon_.arm(Milliseconds::zero());
}

MemoryGuard::Largest MemoryGuard::publish_state() {
  Largest largest;
  std::uint64_t sum = 0;
  const auto add = [&](int slot, std::uint64_t bytes) {
    sum += bytes;
    if (bytes > largest.bytes) largest = {slot, bytes};
  };
  sessions_.for_each([&](ClientSession& one) { add(one.slot(), one.state_size().bytes); });
  sessions_.sleepers().for_each([&](int slot, const auto& asleep) { add(slot, asleep.size); });
  shmem::MemoryRow& row = runtime_.context().mapping->memory_row(runtime_.context().slot);
  row.client_state = sum;
  row.largest_client = largest.bytes;
  return largest;
}

std::uint64_t MemoryGuard::measure() {
  std::uint64_t mapped = 0;
  std::uint64_t resident = 0;
  std::uint64_t shared = 0;
  std::ifstream("/proc/self/statm") >> mapped >> resident >> shared;
  runtime_.context().mapping->memory_row(runtime_.context().slot).resident =
      bytes_of_pages(resident - std::min(resident, shared));
  mapped = bytes_of_pages(mapped);
  // Freed heap stays mapped. Counting it walks the free lists, so that waits until it matters.
  if (limits_.address_space > 0 && mapped > part_with_cache(limits_.address_space))
    mapped -= std::min<std::uint64_t>(mapped, ::mallinfo2().fordblks);
  return mapped;
}

MemoryUse MemoryGuard::use(std::uint64_t address_space) const {
  shmem::Mapping& mapping = *runtime_.context().mapping;
  MemoryUse use{.address_space = address_space};
  for (int child = 0; child < mapping.children(); ++child) {
    use.client_state += mapping.memory_row(child).client_state;
    use.resident += mapping.memory_row(child).resident;
  }
  return use;
}

int MemoryGuard::child_with_largest_client() const {
  shmem::Mapping& mapping = *runtime_.context().mapping;
  int largest = 0;
  for (int child = 1; child < mapping.children(); ++child) {
    if (mapping.memory_row(child).largest_client > mapping.memory_row(largest).largest_client)
      largest = child;
  }
  return largest;
}

void MemoryGuard::check() {
  growth_ = 0;
  limits_.configured = runtime_.config().max_total_client_state_size;
  limits_.address_space = address_space_limit();
  const Largest largest = publish_state();
  std::uint64_t address_space = measure();
  const auto children = static_cast<std::uint64_t>(runtime_.context().mapping->children());
  if (cache_.limit_to(cache_ceiling(limits_, use(address_space), cache_.bytes(), children)))
    address_space = measure();
  MemoryShortage cause = shortage(address_space);
  if (cause == MemoryShortage::Machine) {
    ::malloc_trim(0);
    cause = shortage(measure());
  }
  if (cause == MemoryShortage::None) return;
  const std::uint64_t spared = cause == MemoryShortage::Configured ? 0 : kSmallClient;
  const int own = runtime_.context().slot;
  const int child = cause == MemoryShortage::AddressSpace ? own : child_with_largest_client();
  if (runtime_.context().mapping->memory_row(child).largest_client <= spared) return;
  if (child != own) return runtime_.wake_child(child);
  disconnect(largest.slot, cause);
  publish_state();
  check_soon_.arm(Milliseconds(1)); // the session is freed at the end of this turn
}

void MemoryGuard::disconnect(int slot, MemoryShortage cause) {
  ClientSession* session = sessions_.awake(slot);
  if (session == nullptr) return;
  const StateSize size = session->state_size();
  ++runtime_.context().mapping->status().memory_disconnects;
  Error error = make_fatal(
      sqlstate::kOutOfMemory, "out of memory: client state exceeds max_total_client_state_size",
      fmt::format("{} This session is the largest, with {} bytes, mostly {}.",
                  describe_shortage(cause, limits_), size.bytes,
                  size.largest_part.empty() ? "login data" : size.largest_part),
      "Close prepared statements and portals that are no longer needed, or give pgweir more memory. See SHOW CLIENT_STATE.");
  log::warning("disconnecting client {} of user \"{}\" for max_total_client_state_size: {}",
               session->cancel_key().pid, session->identity().user, error.detail);
  session->kill(std::move(error));
}

} // namespace weir::child
