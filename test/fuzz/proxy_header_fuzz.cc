// The first bytes from a load balancer.
#include <arpa/inet.h>

#include <cstddef>
#include <cstdint>

#include "common/base/check.h"
#include "common/wire/proxy_header.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace weir;
  using enum wire::ProxyHeader::Kind;
  const Bytes bytes(reinterpret_cast<const std::byte*>(data), size);
  const wire::ProxyHeader header = wire::parse_proxy_header(bytes);
  if (header.kind == NeedMore) WEIR_CHECK(size < wire::kMaxProxyHeader);
  WEIR_CHECK(header.problem.empty() == (header.kind != Malformed));
  if (header.kind != Client && header.kind != NoClient) return 0;

  // Less than the header is never enough, and what follows it does not count.
  WEIR_CHECK(header.size > 0 && header.size <= size);
  WEIR_CHECK(wire::parse_proxy_header(bytes.first(header.size - 1)).kind == NeedMore);
  WEIR_CHECK(wire::parse_proxy_header(bytes.first(header.size)).address == header.address);
  in6_addr parsed{};
  const bool numeric = inet_pton(AF_INET, header.address.c_str(), &parsed) == 1 ||
                       inet_pton(AF_INET6, header.address.c_str(), &parsed) == 1;
  WEIR_CHECK(numeric == (header.kind == Client));
  WEIR_CHECK(header.port >= 0 && header.port <= 65535);
  return 0;
}
