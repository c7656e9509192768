// What the budget process publishes for the console and the metrics.
#pragma once

#include <array>
#include <cstdint>
#include <span>

#include "common/shmem/views/node_view.h"

namespace weir::shmem {

struct NodeBudget {
  std::int32_t node = 0;
  std::int32_t budget = 0;        // of all proxies; -1: unknown
  std::int32_t other_clients = 0; // their recent peak
  std::int32_t proxies = 0;
  std::int32_t claimed = 0; // by all proxies; -1: unknown
  // These three are this proxy's.
  std::int32_t granted = 0; // -1: no limit is known
  std::int32_t used = 0;
  std::int32_t demand = 0;
  bool starved = false; // see budget/starvation.h
};

// On this proxy.
struct TenantStatus {
  FixedText<128> name;
  std::int32_t node = 0;
  std::int32_t demand = 0;
  std::int32_t granted = 0;
  std::int32_t used = 0;
};

struct BudgetBoard {
  FixedText<16> coordination; // none, leader, follower, disconnected or idle
  FixedText<256> shortage;    // why the first starved node has no slot for this proxy
  std::size_t node_count = 0;
  std::size_t tenant_count = 0;
  std::array<NodeBudget, kMaxNodes> nodes{};
  std::array<TenantStatus, 512> tenants{}; // those with the most demand

  std::span<const NodeBudget> node_rows() const { return std::span(nodes).first(node_count); }
  std::span<const TenantStatus> tenant_rows() const {
    return std::span(tenants).first(tenant_count);
  }
};

} // namespace weir::shmem
