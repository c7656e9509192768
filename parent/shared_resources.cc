#include "parent/shared_resources.h"

#include <fmt/format.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>

#include "common/config/config.h"
#include "common/shmem/server_tokens.h"
#include "parent/start_failure.h"

namespace weir::parent {
namespace {

constexpr int kMaxSessions = 65536;
constexpr int kMaxBackends = 4096; // of a child

shmem::MappingPlan mapping_plan(const config::Config& config) {
  shmem::MappingPlan plan;
  // A child that drains has its successor beside it.
  plan.children = 2 * static_cast<int>(config.num_init_children);
  plan.sessions_per_child = static_cast<int>(std::min<std::int64_t>(
      config.max_client_conn > 0 ? config.max_client_conn + config.max_pending_logins + 64
                                 : kMaxSessions,
      kMaxSessions));
  plan.backends_per_child = kMaxBackends;
  plan.ledger_bytes = ledger::Ledger::bytes({plan.children, plan.backends_per_child});
  plan.recent_writes = static_cast<std::size_t>(config.track_table_mutation_table_size);
  plan.statements = static_cast<std::size_t>(config.track_statements_max);
  return plan;
}

} // namespace

Status SharedResources::create(process::RoleContext& context, const security::Inputs& inputs) {
  const shmem::MappingPlan plan = mapping_plan(*context.config);
  auto mapping = shmem::Mapping::create(plan);
  if (!mapping) return fail(mapping.error());
  mapping_ = *std::move(mapping);
  ledger_ = std::make_unique<ledger::Ledger>(
      ledger::Ledger::create(mapping_->ledger_region(), {plan.children, plan.backends_per_child}));
  wakes_ = std::vector<Wake>(process::RoleContext::kFirstChildWake +
                             static_cast<std::size_t>(plan.children));
  for (int slot = 0; slot < plan.children; ++slot) {
    std::array<int, 2> ends{-1, -1};
    if (::socketpair(AF_UNIX, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, ends.data()) != 0) {
      return cannot_start(
          fmt::format("could not create a socket for child processes: {}", std::strerror(errno)));
    }
    parcels_.push_back({UniqueFd(ends[0]), UniqueFd(ends[1])});
  }
  auto reloads = security::ReloadChannel::create();
  if (!reloads) return fail(reloads.error());
  reloads_ = *std::move(reloads);
  WEIR_TRY(reloads_->publish(inputs));
  auto tokens = shmem::ServerTokens::create();
  if (!tokens) return fail(tokens.error());

  context.mapping = mapping_.get();
  context.ledger = ledger_.get();
  context.wakes = &wakes_;
  context.parcels = &parcels_;
  context.reloads = reloads_.get();
  context.server_tokens = *std::move(tokens);
  return {};
}

} // namespace weir::parent
