#include "common/shmem/server_tokens.h"

#include <sys/mman.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <new>
#include <span>
#include <tuple>
#include <utility>

#include "common/base/check.h"
#include "common/base/sqlstate.h"

namespace weir::shmem {
namespace {

std::uint64_t hash_of_token_key(const TokenKey& key) {
  return std::hash<std::string>()(key.host + '\0' + std::to_string(key.port) + '\0' + key.user) |
         1U;
}

// 1, 2, 4, 8 and then 15 seconds.
std::chrono::seconds token_backoff(int count) {
  return std::chrono::seconds(count > 4 ? 15 : 1L << std::max(count - 1, 0));
}

} // namespace

// A process that died with the lock may have left half a token.
class ServerTokens::Lock : public RobustLock {
public:
  explicit Lock(ServerTokens& table) : RobustLock(table.mutex_) {
    if (owner_died()) table.erase_all();
  }
};

Result<std::shared_ptr<ServerTokens>> ServerTokens::create() {
  void* memory = ::mmap(nullptr, sizeof(ServerTokens), PROT_READ | PROT_WRITE,
                        MAP_SHARED | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
  if (memory == MAP_FAILED) {
    return fail(make_fatal(sqlstate::kOutOfMemory,
                           std::string("cannot map shared memory: ") + std::strerror(errno)));
  }
  ::madvise(memory, sizeof(ServerTokens), MADV_DONTDUMP);
  auto* table = static_cast<ServerTokens*>(memory);
  new (&table->mutex_) RobustMutex(); // the other members are valid as zeros
  return std::shared_ptr<ServerTokens>(
      table, [](ServerTokens* mapped) { ::munmap(mapped, sizeof(ServerTokens)); });
}

ServerTokens::Lookup ServerTokens::find(const TokenKey& key, Use use, std::uint64_t refused,
                                        Monotonic now) {
  using enum Lookup::State;
  constexpr std::size_t kMaxName = sizeof(Entry::host) - 1;
  if (key.host.size() > kMaxName || key.user.size() > kMaxName)
    return {Failed, "was not started: the host or user name is too long"};
  const Lock lock(*this);
  if (!lock.held()) return {};
  Entry* entry = entry_of(key);
  const bool is_new = entry == nullptr;
  if (is_new) entry = add(key, now);
  if (entry == nullptr) return {TableFull, {}};
  entry->used_at = now;
  if (use == Use::Service) entry->use = use;

  const bool replaces =
      refused != 0 && refused == entry->version && !entry->awaited && now >= entry->replace_at;
  if (replaces) ++entry->refusals;
  if (is_new || replaces) {
    entry->awaited = true;
    entry->due_at = now;
    return {Pending, {}, 0, true};
  }
  if (entry->awaited) return {};
  if (now < entry->expires_at)
    return {Ready, std::string(token_of(*entry), entry->token_size), entry->version};
  if (entry->failures > 0) return {Failed, std::string(entry->problem.view())};
  return {}; // the renewal is late
}

void ServerTokens::accepted(const TokenKey& key) {
  const Lock lock(*this);
  Entry* entry = lock.held() ? entry_of(key) : nullptr;
  if (entry == nullptr) return;
  entry->rejected = false;
  entry->refusals = 0;
  entry->replace_at = {};
}

bool ServerTokens::first_rejection(const TokenKey& key) {
  const Lock lock(*this);
  Entry* entry = lock.held() ? entry_of(key) : nullptr;
  return entry != nullptr && !std::exchange(entry->rejected, true);
}

ServerTokens::Next ServerTokens::take_job(Monotonic now) {
  const Lock lock(*this);
  if (!lock.held()) return {std::nullopt, now + Milliseconds(5)};
  const auto rank = [](const Entry& entry) {
    return std::tuple(entry.use != Use::Service, !entry.awaited, entry.due_at);
  };
  Next next;
  Entry* first = nullptr;
  for (Entry& entry : std::span(entries_).first(used_)) {
    if (entry.hash == 0 || entry.job != 0) continue;
    const auto idle = now - entry.used_at;
    const bool is_idle = idle > kIdleLimit || (idle > kShortIdleLimit && now >= entry.expires_at);
    if (is_idle && entry.use == Use::Client) {
      erase(entry);
    } else if (now < entry.due_at) {
      next.look_again = std::min(next.look_again, entry.due_at);
    } else if (first == nullptr || rank(entry) < rank(*first)) {
      first = &entry;
    }
  }
  if (first == nullptr) return next;
  first->job = ++last_job_;
  next.job = {first->job,
              {std::string(first->host.view()), first->port, std::string(first->user.view())},
              std::string(first->problem.view())};
  return next;
}

bool ServerTokens::store(const Job& job, std::string_view token, Milliseconds lifetime,
                         Monotonic now) {
  WEIR_CHECK(token.size() <= kMaxTokenBytes);
  const Lock lock(*this);
  Entry* entry = lock.held() ? entry_of(job) : nullptr;
  if (entry == nullptr) return lock.held();
  std::memset(token_of(*entry), 0, entry->token_size);
  entry->token_size = token.copy(token_of(*entry), token.size());
  entry->version = job.id;
  entry->expires_at = now + lifetime;
  entry->due_at = now + lifetime / 2;
  entry->failures = 0;
  entry->problem = {};
  end_job(*entry, now);
  return true;
}

bool ServerTokens::store_problem(const Job& job, std::string_view problem, Monotonic now) {
  const Lock lock(*this);
  Entry* entry = lock.held() ? entry_of(job) : nullptr;
  if (entry == nullptr) return lock.held();
  entry->problem.assign(problem);
  entry->due_at = now + token_backoff(++entry->failures);
  end_job(*entry, now);
  return true;
}

void ServerTokens::end_job(Entry& entry, Monotonic now) {
  entry.job = 0;
  if (std::exchange(entry.awaited, false) && entry.refusals > 0)
    entry.replace_at = now + token_backoff(entry.refusals);
}

bool ServerTokens::forget(const Job& job) {
  const Lock lock(*this);
  if (Entry* entry = lock.held() ? entry_of(job) : nullptr) erase(*entry);
  return lock.held();
}

bool ServerTokens::clear() {
  const Lock lock(*this);
  if (lock.held()) erase_all();
  return lock.held();
}

ServerTokens::Entry* ServerTokens::entry_of(const TokenKey& key) {
  const std::uint64_t hash = hash_of_token_key(key);
  for (Entry& entry : std::span(entries_).first(used_)) {
    if (entry.hash != hash) continue;
    if (entry.port == key.port && entry.host.view() == key.host && entry.user.view() == key.user)
      return &entry;
  }
  return nullptr;
}

ServerTokens::Entry* ServerTokens::entry_of(const Job& job) {
  Entry* entry = entry_of(job.key);
  return entry != nullptr && entry->job == job.id ? entry : nullptr;
}

// Takes a free entry, or else the one that has been idle for longest.
ServerTokens::Entry* ServerTokens::add(const TokenKey& key, Monotonic now) {
  Entry* chosen = nullptr;
  for (Entry& entry : entries_) {
    if (entry.hash == 0) {
      chosen = &entry;
      break;
    }
    const bool evictable = entry.use == Use::Client && now - entry.used_at > kShortIdleLimit;
    if (evictable && (chosen == nullptr || entry.used_at < chosen->used_at)) chosen = &entry;
  }
  if (chosen == nullptr) return nullptr;
  used_ = std::max(used_, static_cast<std::size_t>(chosen - entries_.data()) + 1);
  erase(*chosen);
  chosen->hash = hash_of_token_key(key);
  chosen->host.assign(key.host);
  chosen->user.assign(key.user);
  chosen->port = key.port;
  return chosen;
}

void ServerTokens::erase(Entry& entry) {
  std::memset(token_of(entry), 0, entry.token_size);
  entry = {};
}

void ServerTokens::erase_all() {
  for (Entry& entry : std::span(entries_).first(used_)) erase(entry);
}

char* ServerTokens::token_of(const Entry& entry) {
  return tokens_.at(static_cast<std::size_t>(&entry - entries_.data())).data();
}

} // namespace weir::shmem
