#include "common/auth/hba.h"

#include <re2/re2.h>

#include <algorithm>
#include <tuple>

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

// As in PostgreSQL, a name without addresses matches no client. But a failing name server must not
// lift a ban.
bool awaits_name_server(const HbaEntry& entry, const HostNetworks& hosts) {
  return entry.unresolved && entry.rule.method == HbaMethod::Reject && !hosts.contains(entry.host);
}

bool matches_address(const HbaEntry& entry, const std::optional<InetAddress>& address,
                     const HostNetworks& hosts) {
  if (!address) return false;
  const auto newer = hosts.find(entry.host);
  return entry.any_address || awaits_name_server(entry, hosts) ||
         std::ranges::any_of(newer != hosts.end() ? newer->second : entry.networks,
                             [&](const IpNetwork& network) { return network.contains(*address); });
}

bool matches_connection(const HbaEntry& entry, const HbaClient& client,
                        const std::optional<InetAddress>& address, const HostNetworks& hosts) {
  switch (entry.type) {
  case HbaEntry::Type::Local: return client.address.empty();
  case HbaEntry::Type::Host: return matches_address(entry, address, hosts);
  case HbaEntry::Type::HostSsl: return client.tls && matches_address(entry, address, hosts);
  case HbaEntry::Type::HostNoSsl: return !client.tls && matches_address(entry, address, hosts);
  case HbaEntry::Type::HostGssEnc: break; // pgweir never negotiates GSSAPI encryption
  }
  return false;
}

enum class Match { No, Maybe, Yes };

Match match_of(bool matches, bool has_unknown) {
  if (matches) return Match::Yes;
  return has_unknown ? Match::Maybe : Match::No;
}

Match match_entry(const HbaEntry& entry, const HbaClient& client,
                  const std::optional<InetAddress>& address, const HostNetworks& hosts) {
  if (!matches_connection(entry, client, address, hosts)) return Match::No;
  const bool address_known = !entry.address_unknown && !awaits_name_server(entry, hosts);
  return std::min({address_known ? Match::Yes : Match::Maybe,
                   match_of(matches_database(entry.databases, client),
                            entry.databases.has_unknown && !client.physical_replication),
                   match_of(matches_name(entry.users, client.user), entry.users.has_unknown)});
}

bool checks_nothing(const HbaRule& rule) {
  return rule.method == HbaMethod::Trust && rule.client_cert == ClientCert::Off;
}

// Whoever passes `a` would also pass `b`. Two LDAP rules count as different, whatever their options
// are.
bool implies(const HbaRule& a, const HbaRule& b) {
  const auto options = [](const HbaRule& rule) {
    return std::tie(rule.map, rule.client_cert, rule.client_name, rule.pam_service);
  };
  const bool same_method = a.method == b.method && a.method != HbaMethod::Ldap;
  const bool stronger_method = a.method == HbaMethod::ScramSha256 && b.method == HbaMethod::Md5;
  return (same_method || stronger_method) && options(a) == options(b);
}

} // namespace

const HbaRule* Hba::match(const HbaClient& client, const HostNetworks& hosts) const {
  const auto address = parse_ip_address(client.address);
  const HbaEntry* possible = nullptr; // the first line that might match
  const HbaRule* strictest = nullptr; // implies all rules that might match
  for (const HbaEntry& entry : entries) {
    const Match match = match_entry(entry, client, address, hosts);
    if (match == Match::No || (match == Match::Maybe && checks_nothing(entry.rule))) continue;
    if (strictest == nullptr || implies(entry.rule, *strictest)) {
      strictest = &entry.rule;
    } else if (!implies(*strictest, entry.rule)) {
      break;
    }
    if (match == Match::Yes) return strictest;
    if (possible == nullptr) possible = &entry;
  }
  return possible != nullptr ? &possible->refusal : nullptr;
}

} // namespace weir::auth
