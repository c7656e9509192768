#include "common/wire/proxy_header.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace weir::wire {
namespace {

using namespace std::string_literals;
using enum ProxyHeader::Kind;

std::string binary(char command, char protocol, const std::string& body) {
  return "\r\n\r\n\0\r\nQUIT\n"s + command + protocol + static_cast<char>(body.size() / 256) +
         static_cast<char>(body.size() % 256) + body;
}

TEST(ProxyHeaderTest, a_complete_header_is_read_and_no_part_of_it_is_enough) {
  const std::string ports = "\x04\xd2\x15\x38";
  const std::string ipv4 = "\xc0\x00\x02\x01\x0a\x00\x00\x01"s + ports;
  const std::string mapped = std::string(10, '\0') + "\xff\xff\xc0\x00\x02\x01"s;
  const std::string ipv6 = "\x20\x01\x0d\xb8"s + std::string(11, '\0') + '\1';
  const std::vector<std::pair<std::string, std::string>> cases = {
      {"PROXY TCP4 192.0.2.1 10.0.0.1 1234 5432\r\n", "192.0.2.1"},
      {"PROXY TCP6 2001:DB8:0::1 ::1 1234 5432\r\n", "2001:db8::1"},
      {"PROXY TCP6 ::ffff:192.0.2.1 ::1 1234 5432\r\n", "192.0.2.1"},
      {"PROXY UNKNOWN\r\n", ""},
      {"PROXY UNKNOWN ::1 ::1 1 2\r\n", ""},
      {binary(0x21, 0x11, ipv4), "192.0.2.1"},
      {binary(0x21, 0x11, ipv4 + "\xea\x01\x2c" + std::string(300, 'x')), "192.0.2.1"},
      {binary(0x21, 0x21, ipv6 + mapped + ports), "2001:db8::1"},
      {binary(0x21, 0x21, mapped + ipv6 + ports), "192.0.2.1"},
      {binary(0x20, 0x11, ipv4), ""},
      {binary(0x21, 0x00, ""), ""},
      {binary(0x21, 0x31, std::string(216, '\0')), ""},
  };
  for (const auto& [bytes, address] : cases) {
    const ProxyHeader header = parse_proxy_header(as_bytes(bytes + "the client's\r\n"));
    EXPECT_EQ(header.kind, address.empty() ? NoClient : Client) << bytes;
    EXPECT_EQ(header.size, bytes.size()) << bytes;
    EXPECT_EQ(header.address, address);
    EXPECT_EQ(header.port, address.empty() ? 0 : 1234) << bytes;
    for (std::size_t size = 0; size < bytes.size(); ++size)
      EXPECT_EQ(parse_proxy_header(as_bytes(bytes).first(size)).kind, NeedMore) << bytes << size;
  }
}

TEST(ProxyHeaderTest, a_malformed_header_has_its_cause) {
  const std::vector<std::pair<std::string, std::string>> cases = {
      {"PROXY " + std::string(101, 'x'), "the line is too long"},
      {"PROXY UNKNOWN\n", "the line does not end with CR LF"},
      {"PROXY \r\n", "unknown protocol"},
      {"PROXY UDP4 192.0.2.1 10.0.0.1 1 2\r\n", "unknown protocol"},
      {"PROXY TCP4 ::1 ::1 1 2\r\n", "invalid address"},
      {"PROXY TCP4 [local] 10.0.0.1 1 2\r\n", "invalid address"},
      {"PROXY TCP4 192.0.2.1\0x 10.0.0.1 1 2\r\n"s, "invalid address"},
      {"PROXY TCP4 192.0.2.1 10.0.0.1 65536 2\r\n", "invalid port"},
      {"PROXY TCP4 192.0.2.1 10.0.0.1 1\r\n", "invalid port"},
      {"PROXY TCP4 192.0.2.1 10.0.0.1 1 2 3\r\n", "invalid port"},
      {binary(0x31, 0x11, ""), "unknown version or command"},
      {binary(0x22, 0x11, ""), "unknown version or command"},
      {binary(0x21, 0x12, std::string(12, '\1')), "unknown protocol"},
      {binary(0x21, 0x11, std::string(11, '\1')), "the addresses are incomplete"},
  };
  for (const auto& [bytes, problem] : cases) {
    const ProxyHeader header = parse_proxy_header(as_bytes(bytes));
    EXPECT_EQ(header.kind, Malformed) << bytes;
    EXPECT_EQ(header.problem, problem) << bytes;
  }
}

TEST(ProxyHeaderTest, a_client_s_first_byte_is_no_header) {
  for (const std::string& bytes : {"\0"s, "\x16"s, "GET /"s, "PROXYX"s, "\r\n\r\nX"s})
    EXPECT_EQ(parse_proxy_header(as_bytes(bytes)).kind, Missing) << bytes;
}

} // namespace
} // namespace weir::wire
