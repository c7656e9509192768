// Decides which address of a node's host name is used. Pure.
//
// Addresses that a name lists together lead to one server, so a switch between them keeps the
// connections in use. When the name loses the address in use, it may lead to another server.
#pragma once

#include <string>

#include "common/base/io/host_lookup.h"
#include "common/shmem/observations.h"

namespace weir::health {

struct NodeAddresses {
  std::string current; // for new connections; empty before the first lookup has succeeded
  Addresses earlier;   // used before and still listed, most recent first
  bool operator==(const NodeAddresses&) const = default;
};

// `listed` is what the name resolves to. If it is empty, nothing is known and nothing changes.
NodeAddresses after_lookup(NodeAddresses addresses, const Addresses& listed);
// The current address has failed, and `working` has answered.
NodeAddresses after_switch(NodeAddresses addresses, const std::string& working);

// Whether a connect with this result goes on to the next address.
bool is_no_server(shmem::Answer answer);
// Whether an address with this result replaces one that has failed. A server that is starting or
// stopping opens and closes its sockets one by one, so its answer does not.
bool justifies_switch(shmem::Answer answer);

NodeAddresses addresses_in(const shmem::Observation& observation);
// Drops the oldest of the earlier addresses if they do not fit.
void store_addresses(const NodeAddresses& addresses, shmem::Observation& observation);

} // namespace weir::health
