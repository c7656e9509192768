#include "budget/records.h"

#include <algorithm>

#include "common/base/record.h"
#include "common/shmem/views/node_view.h"

namespace weir::budget {

BOOST_DESCRIBE_STRUCT(TenantUse, (), (tenant, node, demand, held))
BOOST_DESCRIBE_STRUCT(TenantOverride, (), (tenant, guarantee, limit, weight, set_at))
BOOST_DESCRIBE_STRUCT(Report, (), (applied, tenants, overrides))
BOOST_DESCRIBE_STRUCT(TenantGrant, (), (tenant, node, share, cap, occupied))
BOOST_DESCRIBE_STRUCT(Grant, (), (slots, tenants))

namespace {

bool is_count(std::int32_t count) {
  return count >= 0 && count <= kMaxSlots;
}

bool is_node(std::int32_t node) {
  return node >= 0 && node < shmem::kDirectNode;
}

} // namespace

std::string encode(const Report& report) {
  std::string out;
  record::encode(out, report);
  return out;
}

std::string encode(const Grant& grant) {
  std::string out;
  record::encode(out, grant);
  return out;
}

std::optional<Report> decode_report(std::string_view bytes) {
  auto report = record::decode<Report>(as_bytes(bytes));
  const auto valid_use = [](const TenantUse& one) {
    return is_node(one.node) && is_count(one.demand) && is_count(one.held);
  };
  const auto valid_override = [](const TenantOverride& one) {
    return is_count(one.guarantee) && one.limit > 0 && one.weight > 0 && is_count(one.weight);
  };
  return report && std::ranges::all_of(report->tenants, valid_use) &&
                 std::ranges::all_of(report->overrides, valid_override)
             ? report
             : std::nullopt;
}

std::optional<Grant> decode_grant(std::string_view bytes) {
  auto grant = record::decode<Grant>(as_bytes(bytes));
  const auto valid = [](const TenantGrant& one) {
    return is_node(one.node) && is_count(one.share) && is_count(one.occupied) &&
           (is_count(one.cap) || one.cap == kNoLimit);
  };
  return grant && std::ssize(grant->slots) <= shmem::kDirectNode &&
                 std::ranges::all_of(grant->slots, is_count) &&
                 std::ranges::all_of(grant->tenants, valid)
             ? grant
             : std::nullopt;
}

} // namespace weir::budget
