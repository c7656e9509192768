#include "health/node_addresses.h"

#include <algorithm>
#include <cstddef>
#include <utility>

namespace weir::health {

NodeAddresses after_lookup(NodeAddresses addresses, const Addresses& listed) {
  if (listed.empty()) return addresses;
  const auto is_gone = [&listed](const std::string& address) {
    return std::ranges::find(listed, address) == listed.end();
  };
  std::erase_if(addresses.earlier, is_gone);
  if (!is_gone(addresses.current)) return addresses;
  addresses.current = listed.front();
  std::erase(addresses.earlier, addresses.current);
  return addresses;
}

NodeAddresses after_switch(NodeAddresses addresses, const std::string& working) {
  addresses.earlier.insert(addresses.earlier.begin(), std::exchange(addresses.current, working));
  std::erase(addresses.earlier, working);
  return addresses;
}

bool is_no_server(shmem::Answer answer) {
  return answer == shmem::Answer::Refused || answer == shmem::Answer::Silent ||
         answer == shmem::Answer::Garbled;
}

bool justifies_switch(shmem::Answer answer) {
  return !is_no_server(answer) && answer != shmem::Answer::Starting &&
         answer != shmem::Answer::Stopping;
}

NodeAddresses addresses_in(const shmem::Observation& observation) {
  NodeAddresses addresses{std::string(observation.address.view()), {}};
  for (const auto& address : observation.earlier_addresses) {
    if (!address.view().empty()) addresses.earlier.emplace_back(address.view());
  }
  return addresses;
}

void store_addresses(const NodeAddresses& addresses, shmem::Observation& observation) {
  observation.address.assign(addresses.current);
  for (std::size_t i = 0; i < observation.earlier_addresses.size(); ++i)
    observation.earlier_addresses.at(i).assign(i < addresses.earlier.size() ? addresses.earlier[i]
                                                                            : "");
}

} // namespace weir::health
