#include "common/auth/hba.h"

#include <re2/re2.h>

#include <algorithm>

namespace weir::auth {
namespace {

bool matches_name(const HbaNames& field, std::string_view name) {
  return field.all || std::binary_search(field.names.begin(), field.names.end(), name) ||
         std::any_of(field.patterns.begin(), field.patterns.end(), [&](const auto& pattern) {
           return RE2::PartialMatch({name.data(), name.size()}, *pattern);
         });
}

bool matches_database(const HbaNames& field, const HbaClient& client) {
  if (client.physical_replication) return field.replication;
  return (field.same_user && client.database == client.user) ||
         matches_name(field, client.database);
}

bool matches_address(const HbaEntry& entry, const std::optional<IpAddress>& address,
                     const HostNetworks& hosts) {
  if (!address) return false;
  const auto newer = hosts.find(entry.host);
  return entry.any_address ||
         std::ranges::any_of(newer != hosts.end() ? newer->second : entry.networks,
                             [&](const IpNetwork& network) { return network.contains(*address); });
}

bool matches_connection(const HbaEntry& entry, const HbaClient& client,
                        const std::optional<IpAddress>& address, const HostNetworks& hosts) {
  switch (entry.type) {
  case HbaEntry::Type::Local: return client.address.empty();
  case HbaEntry::Type::Host: return matches_address(entry, address, hosts);
  case HbaEntry::Type::HostSsl: return client.tls && matches_address(entry, address, hosts);
  case HbaEntry::Type::HostNoSsl: return !client.tls && matches_address(entry, address, hosts);
  case HbaEntry::Type::HostGssEnc: break; // pgweir never negotiates GSSAPI encryption
  }
  return false;
}

} // namespace

const HbaRule* Hba::match(const HbaClient& client, const HostNetworks& hosts) const {
  const auto address = parse_ip_address(client.address);
  for (const HbaEntry& entry : entries) {
    if (matches_connection(entry, client, address, hosts) &&
        matches_database(entry.databases, client) && matches_name(entry.users, client.user))
      return &entry.rule;
  }
  return nullptr;
}

} // namespace weir::auth
