// What the configuration means to each part of the watchdog. Pure, except where a function
// says that it reads files.
#pragma once

#include <string>
#include <string_view>

#include "common/base/result.h"
#include "common/config/config.h"
#include "common/etcd/etcd_client.h"
#include "watchdog/agreement/participant.h"
#include "watchdog/etcd_member/etcd_member.h"
#include "watchdog/etcd_names.h"
#include "watchdog/isolation.h"
#include "watchdog/surroundings.h"
#include "watchdog/vip/vip_commands.h"

namespace weir::watchdog {

// INSTANCE: different at each start.
// wd_heartbeat_deadtime counts only if it is set, and cannot shorten the default.
LeaseTimes lease_times(const config::Config& config);
ParticipantSettings participant_settings(const config::Config& config, int self,
                                         std::string instance);
MemberSettings member_settings(const config::Config& config, int self);
VipSettings vip_settings(const config::Config& config);
// See vip/vip.h.
std::string vip_obstacle(const config::Config& config);
SurroundingsSettings surroundings_settings(const config::Config& config);
// Of an external etcd. Reads wd_etcd_ca_file, wd_etcd_cert_file and wd_etcd_key_file.
Result<EtcdClientSettings> read_external_store(const config::Config& config);
// For another process than the watchdog: the managed members, or else the external etcd.
Result<EtcdClientSettings> client_settings(const config::Config& config, int self);
IsolationMode isolation_mode(const config::Config& config);

// Fails, naming the parameter, if the watchdog or the witness can never work with CONFIG. Without
// use_watchdog it checks only the etcd of a shared budget. Reads pgpool_node_id and the certificate
// files of an external etcd; it writes nothing and uses no network.
Status check_settings(const config::Config& config);

} // namespace weir::watchdog
