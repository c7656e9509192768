// What proxies and their leader exchange through etcd. The encoding is common/base/record.h, so
// members may only be appended.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "budget/allocator.h"

namespace weir::budget {

struct TenantUse {
  std::string tenant;
  std::int32_t node = 0;
  std::int32_t demand = 0;
  std::int32_t held = 0;
  bool operator==(const TenantUse&) const = default;
};

// From SET TENANT on one proxy. The leader uses the newest of each name.
struct TenantOverride {
  std::string tenant;
  std::int32_t guarantee = 0;
  std::int32_t limit = kNoLimit;
  std::int32_t weight = 1;
  std::int64_t set_at = 0; // milliseconds since 1970
  bool operator==(const TenantOverride&) const = default;
};

struct Report {
  std::int64_t applied = 0; // etcd revision of the grant that was in force when `tenants` was read
  std::vector<TenantUse> tenants;
  std::vector<TenantOverride> overrides;
  bool operator==(const Report&) const = default;
};

struct TenantGrant {
  std::string tenant;
  std::int32_t node = 0;
  std::int32_t share = 0;
  std::int32_t cap = kNoLimit;
  std::int32_t occupied = 0; // of its limit, until the proxy has applied this grant
  bool operator==(const TenantGrant&) const = default;
};

struct Grant {
  Slots slots; // by node
  std::vector<TenantGrant> tenants;

  std::int32_t slots_on(int node) const {
    return node < std::ssize(slots) ? slots[static_cast<std::size_t>(node)] : 0;
  }
  bool operator==(const Grant&) const = default;
};

std::string encode(const Report& report);
std::string encode(const Grant& grant);
// Any bytes. Nothing if they are malformed or a number is out of range.
std::optional<Report> decode_report(std::string_view bytes);
std::optional<Grant> decode_grant(std::string_view bytes);

} // namespace weir::budget
