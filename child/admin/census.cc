#include "child/admin/census.h"

#include <algorithm>
#include <iterator>
#include <tuple>

#include "common/base/record.h"
#include "common/base/sqlstate.h"

namespace weir::admin {

// Append new members at the end: see record.h.
BOOST_DESCRIBE_STRUCT(Activity, (),
                      (state, wait_reason, node, server_pid, age_us, fingerprint, statement,
                       blocked_by))
BOOST_DESCRIBE_STRUCT(SocketFacts, (),
                      (database, user, replication, state, address, port, local_address, local_port,
                       connected_at, requested_at, wait_us, close_needed, self, link, remote_pid,
                       application_name, prepared_statements, id, child, node, held_for, held_us,
                       tls, serial, fd, state_bytes, largest_part, activity))
BOOST_DESCRIBE_STRUCT(CachedHost, (), (host, ttl, addresses))
BOOST_DESCRIBE_STRUCT(PeerCancels, (), (peer, active, waiting))
BOOST_DESCRIBE_STRUCT(ChildMemory, (), (pid, resident_pages))
BOOST_DESCRIBE_STRUCT(PoolFacts, (), (database, user, counts, longest_wait_us))
BOOST_DESCRIBE_STRUCT(Census, (), (clients, servers, pools, logins, silent, hosts, peers, memory))

std::string_view socket_state_text(SocketState state) {
  switch (state) {
  case SocketState::Active: return "active";
  case SocketState::Idle: return "idle";
  case SocketState::Waiting: return "waiting";
  case SocketState::Tested: return "tested";
  case SocketState::Login: return "login";
  case SocketState::BeingCanceled: return "being_canceled";
  }
  return "";
}

void encode_census(std::string& out, const Census& census) {
  record::encode(out, census);
}

Status decode_census(Bytes bytes, Census& into) {
  auto census = record::decode<Census>(bytes);
  if (!census)
    return fail(make_error(sqlstate::kInternalError, "malformed statistics from another process"));
  for (auto* sockets : {&census->clients, &census->servers}) {
    for (SocketFacts& socket : *sockets)
      socket.state = std::min(socket.state, SocketState::BeingCanceled);
  }
  std::ranges::move(census->clients, std::back_inserter(into.clients));
  std::ranges::move(census->servers, std::back_inserter(into.servers));
  std::ranges::move(census->pools, std::back_inserter(into.pools));
  std::ranges::move(census->hosts, std::back_inserter(into.hosts));
  std::ranges::move(census->peers, std::back_inserter(into.peers));
  std::ranges::move(census->memory, std::back_inserter(into.memory));
  into.logins = static_cast<std::int32_t>(std::int64_t{into.logins} + census->logins);
  return {};
}

void merge_pools(std::vector<PoolFacts>& pools) {
  std::ranges::stable_sort(pools, {},
                           [](const PoolFacts& one) { return std::tie(one.database, one.user); });
  std::vector<PoolFacts> merged;
  for (PoolFacts& pool : pools) {
    if (merged.empty() || merged.back().database != pool.database ||
        merged.back().user != pool.user) {
      merged.push_back(std::move(pool));
      continue;
    }
    PoolFacts& sum = merged.back();
    for (std::size_t i = 0; i < kPoolCounts; ++i) {
      sum.counts[i] = static_cast<std::int32_t>(static_cast<std::uint32_t>(sum.counts[i]) +
                                                static_cast<std::uint32_t>(pool.counts[i]));
    }
    sum.longest_wait_us = std::max(sum.longest_wait_us, pool.longest_wait_us);
  }
  pools = std::move(merged);
}

} // namespace weir::admin
