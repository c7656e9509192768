#include "watchdog/vip/client_list.h"

#include <gtest/gtest.h>

namespace weir::watchdog {
namespace {

InetAddress inet(const char* text) {
  return InetAddress::parse(text).value();
}

TEST(ClientList, IsStoredByAddress) {
  const ClientList clients{{inet("10.0.0.7"), 9999, 40000},
                           {inet("10.0.0.7"), 9999, 40001},
                           {inet("10.0.0.8"), 9898, 5}};
  const std::string text = client_list_text(inet("10.0.0.100"), clients);
  EXPECT_EQ(text, "10.0.0.100\n10.0.0.7 9999 40000 40001\n10.0.0.8 9898 5");
  EXPECT_EQ(read_client_list(inet("10.0.0.100"), text), clients);
}

TEST(ClientList, NamesOnlyClientsOfTheOwnVip) {
  for (const char* text :
       {"", "10.0.0.101\n10.0.0.7 9999 1", "10.0.0.100\n255.255.255.255 9999 1",
        "10.0.0.100\n224.0.0.1 9999 1", "10.0.0.100\nfd00::1 9999 1", "10.0.0.100\n10.0.0.7 9999 0",
        "10.0.0.100\n10.0.0.7 9999 65536", "10.0.0.100\n10.0.0.7 9999 1\ndb 9999 1"})
    EXPECT_TRUE(read_client_list(inet("10.0.0.100"), text).empty()) << text;
}

TEST(ClientList, TheLongestFitsIntoOneRequestAndALongerOneIsRefused) {
  const InetAddress vip = inet("fd00::100");
  ClientList clients(kMaxVipClients + 1,
                     {inet("fd00:1111:2222:3333:4444:5555:8000:8000"), 65535, 65535});
  for (std::size_t i = 0; i < clients.size(); ++i) {
    clients[i].address.bytes[14] |= static_cast<unsigned char>(i >> 8U);
    clients[i].address.bytes[15] = static_cast<unsigned char>(i);
  }
  EXPECT_TRUE(read_client_list(vip, client_list_text(vip, clients)).empty());
  clients.pop_back();
  const std::string text = client_list_text(vip, clients);
  EXPECT_LT(text.size(), 1'500'000U);
  EXPECT_EQ(read_client_list(vip, text), clients);
}

} // namespace
} // namespace weir::watchdog
