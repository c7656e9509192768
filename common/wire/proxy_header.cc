#include "common/wire/proxy_header.h"

#include <arpa/inet.h>
#include <netinet/in.h>

#include <array>
#include <optional>

#include "common/base/byte_reader.h"
#include "common/base/number.h"
#include "common/base/text.h"

namespace weir::wire {
namespace {

constexpr std::string_view kTextSignature = "PROXY ";
constexpr std::string_view kBinarySignature{"\r\n\r\n\0\r\nQUIT\n", 12};
constexpr std::size_t kMaxTextHeader = 107;

ProxyHeader malformed_header(std::string_view problem) {
  return {.kind = ProxyHeader::Kind::Malformed, .address = {}, .problem = problem};
}

ProxyHeader header_without_client(std::size_t size) {
  return {.kind = ProxyHeader::Kind::NoClient, .size = size, .address = {}, .problem = {}};
}

// `address` has 4 or 16 bytes.
ProxyHeader header_with_client(std::size_t size, Bytes address, int port) {
  constexpr std::string_view kIpv4Mapped{"\0\0\0\0\0\0\0\0\0\0\xff\xff", 12};
  if (as_text(address).starts_with(kIpv4Mapped)) address = address.subspan(kIpv4Mapped.size());
  std::array<char, INET6_ADDRSTRLEN> text{};
  ::inet_ntop(address.size() == sizeof(in_addr) ? AF_INET : AF_INET6, address.data(), text.data(),
              text.size());
  return {ProxyHeader::Kind::Client, size, text.data(), port, {}};
}

// "PROXY TCP4 source destination source_port destination_port\r\n"
ProxyHeader parse_text_header(std::string_view text) {
  const std::size_t end = text.substr(0, kMaxTextHeader).find('\n');
  if (end == std::string_view::npos)
    return text.size() < kMaxTextHeader ? ProxyHeader{} : malformed_header("the line is too long");
  if (text[end - 1] != '\r') return malformed_header("the line does not end with CR LF");
  std::string_view line = text.substr(0, end - 1).substr(kTextSignature.size());
  const std::string_view protocol = take_until(line, ' ');
  if (protocol == "UNKNOWN") return header_without_client(end + 1);
  if (protocol != "TCP4" && protocol != "TCP6") return malformed_header("unknown protocol");

  const int family = protocol == "TCP4" ? AF_INET : AF_INET6;
  std::array<std::byte, sizeof(in6_addr)> source{};
  std::array<std::byte, sizeof(in6_addr)> destination{};
  for (auto* address : {&source, &destination}) {
    const std::string word(take_until(line, ' '));
    if (word.find('\0') != std::string::npos ||
        ::inet_pton(family, word.c_str(), address->data()) != 1)
      return malformed_header("invalid address");
  }
  const std::optional<std::uint16_t> port = parse_number<std::uint16_t>(take_until(line, ' '));
  if (!port || !parse_number<std::uint16_t>(line)) return malformed_header("invalid port");
  const std::size_t length = family == AF_INET ? sizeof(in_addr) : sizeof(in6_addr);
  return header_with_client(end + 1, Bytes(source).first(length), *port);
}

ProxyHeader parse_binary_header(Bytes bytes) {
  constexpr std::uint8_t kLocal = 0x20; // the version, then the command
  constexpr std::uint8_t kProxy = 0x21;
  constexpr std::uint8_t kUnspecified = 0x00; // the address family, then the transport
  constexpr std::uint8_t kTcp4 = 0x11;
  constexpr std::uint8_t kTcp6 = 0x21;
  constexpr std::uint8_t kUnixStream = 0x31;

  ByteReader header(bytes.subspan(kBinarySignature.size()));
  const std::uint8_t command = header.u8();
  const std::uint8_t protocol = header.u8();
  const std::uint16_t length = header.u16();
  if (!header.ok()) return {};
  if (command != kLocal && command != kProxy) return malformed_header("unknown version or command");
  ByteReader body(header.take(length));
  if (!header.ok()) return {};
  const std::size_t size = bytes.size() - header.remaining();
  if (command == kLocal || protocol == kUnspecified || protocol == kUnixStream)
    return header_without_client(size);
  if (protocol != kTcp4 && protocol != kTcp6) return malformed_header("unknown protocol");

  const Bytes source = body.take(protocol == kTcp4 ? sizeof(in_addr) : sizeof(in6_addr));
  body.take(source.size()); // the destination
  const int port = body.u16();
  body.u16();
  if (!body.ok()) return malformed_header("the addresses are incomplete");
  return header_with_client(size, source, port);
}

} // namespace

ProxyHeader parse_proxy_header(Bytes bytes) {
  const std::string_view text = as_text(bytes);
  if (text.starts_with(kTextSignature)) return parse_text_header(text);
  if (text.starts_with(kBinarySignature)) return parse_binary_header(bytes);
  ProxyHeader header;
  if (!kTextSignature.starts_with(text) && !kBinarySignature.starts_with(text))
    header.kind = ProxyHeader::Kind::Missing;
  return header;
}

} // namespace weir::wire
