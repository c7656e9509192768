#include "upgrade/relay_roster.h"

#include <csignal>

#include "common/base/log.h"
#include "common/config/config.h"
#include "common/shmem/mapping.h"
#include "upgrade/link/follower.h"

namespace weir::upgrade {
namespace {

// After the deadline, the children disconnect each relayed client when its transaction has ended.
constexpr std::int64_t kGraceSeconds = 10;

} // namespace

void RelayRoster::add(Member relay) {
  relay.kind = Member::Kind::Relay;
  Channel channel{UniqueFd(relay.channel)};
  relays_.push_back({std::move(relay), std::move(channel)});
}

void RelayRoster::read_reports() {
  for (Entry& relay : relays_) {
    while (const std::optional<Packet> packet = relay.channel.receive()) {
      const std::optional<Report> report = packet->as<Report>();
      if (report && report->round == 0) relay.member.connections = report->connections;
    }
  }
  // While its channel is open, a process ID cannot belong to another process.
  std::erase_if(relays_, [](const Entry& relay) { return relay.channel.ended(); });
}

void RelayRoster::update(const process::RoleContext& context) {
  shmem::Mapping& mapping = *context.mapping;
  if (relays_.empty() && mapping.status().oldest_relay_since == 0) return;
  read_reports();
  const std::int64_t timeout = context.config->upgrade_relay_timeout;
  const auto list = std::make_unique<shmem::RelayList>();
  for (const auto& [relay, channel] : relays_) {
    if (timeout > 0 && epoch_seconds(wall_now()) >= relay.since + timeout + kGraceSeconds) {
      log::warning("upgrade: killing relay {} with {} connections, because of "
                   "upgrade_relay_timeout",
                   relay.pid, relay.connections);
      ::kill(relay.pid, SIGKILL);
    } else if (relay.connections > 0 && list->count < list->rows.size()) {
      shmem::RelayList::Row& row = list->rows.at(list->count++);
      row = {relay.pid, relay.connections, relay.since, {}};
      row.release.assign(relay.release);
    }
  }
  mapping.relays().publish(*list);
  mapping.status().oldest_relay_since = relays_.empty() ? 0 : relays_.front().member.since;
}

void RelayRoster::end_streams() {
  for (const Entry& relay : relays_) relay.channel.send(Word::EndStreams);
}

void RelayRoster::kill_silent(std::int64_t since) {
  read_reports();
  for (const auto& [relay, channel] : relays_) {
    if (relay.since == since && relay.connections == 0) ::kill(relay.pid, SIGKILL);
  }
}

std::vector<Member> RelayRoster::members() const {
  std::vector<Member> members;
  for (const Entry& relay : relays_) members.push_back(relay.member);
  return members;
}

} // namespace weir::upgrade
