#include "watchdog/vip/vip_service.h"

#include "common/config/config.h"
#include "common/shmem/mapping.h"
#include "watchdog/agreement/lease_clock.h"

namespace weir::watchdog {

VipService::VipService(EventLoop& loop, process::RoleContext& context, Kv& store,
                       Participant& participant, const Login& login, std::function<void()> changed,
                       Estate* estate)
    : context_(context), participant_(participant),
      keeper_(
          loop, context, participant,
          [login](int node) { return login(node, security::ServiceRole::Monitor); },
          std::move(changed), estate),
      stale_sessions_(loop,
                      [login](int node) { return login(node, security::ServiceRole::Admin); }) {
  const config::Config& config = *context.config;
  const auto vip = InetAddress::parse(config.delegate_ip);
  if (!vip || !config.wd_reset_clients) return;
  std::vector ports{static_cast<std::uint16_t>(config.port),
                    static_cast<std::uint16_t>(config.pcp_port)};
  if (config.standby_port != 0) ports.push_back(static_cast<std::uint16_t>(config.standby_port));
  shared_clients_ = std::make_unique<SharedClients>(
      loop, store, participant.settings().keys, *vip, std::move(ports),
      config.wd_etcd == "external" ? SharedClients::Record::AtSecondLook
                                   : SharedClients::Record::AtFirstLook);
}

void VipService::update(const VipFacts& facts, std::optional<Milliseconds> stop) {
  keeper_.update(facts, stop ? stop : handover_.grace());
  if (stop && keeper_.has_no_clients()) participant_.hand_over();
  handover_.update(keeper_.has_no_clients(), lease_clock());
  participant_.vip_is_set(keeper_.held());
  if (shared_clients_ != nullptr)
    shared_clients_->update(keeper_.is_on_interface(), participant_.has_quorum());
  list_backends(facts.primary);
  stale_sessions_.update(participant_, keeper_.held(), facts.primary);
}

// For the StaleSessions of a successor.
void VipService::list_backends(int primary) {
  if (monotonic_now() - listed_at_ < std::chrono::seconds(1)) return;
  listed_at_ = monotonic_now();
  std::vector<std::int32_t> pids;
  if (keeper_.held() && primary >= 0) pids = context_.mapping->backend_pids(primary);
  pids.resize(std::min(pids.size(), kMaxBackendPids));
  participant_.list_backends(std::move(pids));
}

} // namespace weir::watchdog
