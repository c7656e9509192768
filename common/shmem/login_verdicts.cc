#include "common/shmem/login_verdicts.h"

#include <algorithm>

#include "common/base/atomic_max.h"

namespace weir::shmem {
namespace {

constexpr std::int64_t kVerdictSecondUs = 1'000'000;

} // namespace

std::optional<LoginVerdicts::Verdict> LoginVerdicts::find(Key key) const {
  std::uint64_t newest = 0; // concurrent writers can leave two entries for one key
  for (const Entry& entry : buckets_[key.bucket % buckets_.size()].entries) {
    const std::uint64_t value = entry.value;
    if ((value ^ entry.check) == key.tag) newest = std::max(newest, value);
  }
  if (newest == 0) return std::nullopt;
  return Verdict{Monotonic(std::chrono::microseconds(newest >> 7U)),
                 static_cast<std::uint8_t>(newest & 7U), (newest & 8U) != 0, (newest & 16U) != 0,
                 static_cast<std::uint8_t>((newest >> 5U) & 3U)};
}

void LoginVerdicts::store(Key key, Verdict verdict) {
  const std::uint64_t value = static_cast<std::uint64_t>(monotonic_microseconds(verdict.began))
                                  << 7U |
                              (verdict.origin & 3U) << 5U | (verdict.was_slow ? 16U : 0U) |
                              (verdict.accepted ? 8U : 0U) | (verdict.method & 7U);
  auto& entries = buckets_[key.bucket % buckets_.size()].entries;
  Entry* target = entries.data();
  for (Entry& entry : entries) {
    const std::uint64_t old = entry.value;
    if ((old ^ entry.check) == key.tag) {
      if (old > value) return;
      target = &entry;
      break;
    }
    if (old < target->value) target = &entry;
  }
  target->value = value;
  target->check = value ^ key.tag;
}

void LoginVerdicts::erase(Key key) {
  for (Entry& entry : buckets_[key.bucket % buckets_.size()].entries) {
    if ((entry.value ^ entry.check) == key.tag) entry.value = 0;
  }
}

bool LoginVerdicts::is_current(const Verdict& verdict, Monotonic now) const {
  const std::int64_t began = monotonic_microseconds(verdict.began);
  const std::int64_t scheduled = scheduled_us_;
  return !is_revoked(verdict) && began > invalid_through_us_ &&
         (began > scheduled || monotonic_microseconds(now) < scheduled);
}

void LoginVerdicts::invalidate(Monotonic now) {
  raise_to(revoked_through_us_, monotonic_microseconds(now));
}

void LoginVerdicts::expire(Monotonic now) {
  raise_to(invalid_through_us_, monotonic_microseconds(now));
}

void LoginVerdicts::invalidate_soon(Monotonic now) {
  const std::int64_t now_us = monotonic_microseconds(now);
  std::int64_t last = scheduled_us_;
  while (last < now_us) {
    const std::int64_t next = std::max(now_us, last + kVerdictSecondUs);
    raise_to(invalid_through_us_, next == now_us ? next : last);
    if (scheduled_us_.compare_exchange_weak(last, next)) return;
  }
}

bool LoginVerdicts::claim(Key key, Monotonic now) {
  auto& until = buckets_[key.bucket % buckets_.size()].claimed_until_us;
  const std::int64_t now_us = monotonic_microseconds(now);
  std::int64_t old = until;
  return old <= now_us && until.compare_exchange_strong(old, now_us + kVerdictSecondUs);
}

void LoginVerdicts::renew(Key key, Monotonic now) {
  buckets_[key.bucket % buckets_.size()].claimed_until_us =
      monotonic_microseconds(now) + kVerdictSecondUs;
}

void LoginVerdicts::release(Key key) {
  buckets_[key.bucket % buckets_.size()].claimed_until_us = 0;
}

} // namespace weir::shmem
