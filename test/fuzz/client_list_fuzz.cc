// The list of a VIP's clients in etcd, whatever the bytes: bounded, and read back alike.
#include <cstddef>
#include <cstdint>

#include "common/base/check.h"
#include "watchdog/vip/client_list.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace weir::watchdog;
  for (const char* address : {"10.0.0.100", "fd00::100"}) {
    const auto vip = weir::InetAddress::parse(address).value();
    const ClientList clients = read_client_list(vip, {reinterpret_cast<const char*>(data), size});
    WEIR_CHECK(clients.size() <= kMaxVipClients);
    WEIR_CHECK(read_client_list(vip, client_list_text(vip, clients)) == clients);
  }
  return 0;
}
