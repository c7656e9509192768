#include "child/runtime/runtime.h"

#include "common/base/log.h"
#include "common/config/effective.h"
#include "common/config/log_settings.h"
#include "common/shmem/mapping.h"

namespace weir::child {

Runtime::Runtime(process::RoleContext& context)
    : context_(context), random_(context.balancing_seed.value_or(secure_random_u64())),
      scratch_(3 * kReadSize) {
  configure(context.config, context.security);
}

void Runtime::configure(std::shared_ptr<const config::Config> config,
                        std::shared_ptr<const security::Settings> security) {
  if (security_ != nullptr && security::server_tls_differs(*security_, *security))
    ++server_tls_version_;
  security_ = std::move(security);
  config_ = std::move(config);
  modes_ = config::modes_of(*config_);
  routes_ = config::RouteTable(config_);
  log::configure(config::log_settings(*config_));
  policy_ = lb::Policy(*config_);
  lends_ = config::lends_connections(*config_);
  has_session_pools_ = config::has_session_pools(*config_);
  smallest_pool_ = config::smallest_pool(*config_);
  const bool uses_standbys = policy_.load_balance() || config::has_standby_route(*config_);
  checks_replay_ = uses_standbys && config_->backends.size() > 1 &&
                   modes_.clustering == config::Clustering::Streaming;
  tells_statements_ = config_->log_statement || config_->log_per_node_statement ||
                      config_->notice_per_node_statement || config_->log_client_messages ||
                      modes_.backend_messages != config::MessageLog::None;
  lets_reads_through_ = !config_->routing_dry_run &&
                        policy_.algorithm() != lb::Algorithm::LeastLatency &&
                        policy_.write_keeps() != lb::WriteKeeps::RecentTables;
}

shmem::ConnectionEvents& Runtime::events() const {
  return context_.mapping->status().events;
}

std::uint64_t Runtime::next_serial() const {
  return context_.mapping->status().connection_serial.fetch_add(1, std::memory_order_relaxed) + 1;
}

void Runtime::wake_child(int slot) const {
  context_.child_wake(slot).notify();
}

void Runtime::wake_children() const {
  for (int slot = 0; slot < context_.mapping->children(); ++slot) {
    if (context_.mapping->child_row(slot).pid != 0) wake_child(slot);
  }
}

} // namespace weir::child
