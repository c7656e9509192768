// Any reply of Patroni's API is refused, or yields members that can be stored as nodes.
#include <cstddef>
#include <cstdint>

#include "cluster/patroni/patroni_reply.h"
#include "common/base/check.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace weir;
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  if (const auto endpoint = cluster::parse_patroni_url(text)) WEIR_CHECK(endpoint->port > 0);
  const auto reply = cluster::parse_patroni_cluster(text);
  if (!reply) return 0;
  WEIR_CHECK(std::ssize(reply->members) <= config::kNodeNumbers);
  for (const cluster::PatroniMember& member : reply->members) {
    if (!member.server) continue;
    config::Discovered stored;
    stored.nodes[0] = {*member.server, member.name, member.api_url};
    WEIR_CHECK(config::parse_discovered(config::discovered_text(stored)) == stored);
  }
  return 0;
}
