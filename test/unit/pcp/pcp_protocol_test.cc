#include "pcp/messages/pcp_protocol.h"

#include <gtest/gtest.h>

#include <string>
#include <string_view>

namespace weir::pcp {
namespace {

using namespace std::string_literals;

NextPacket next(std::string_view bytes, std::uint32_t longest = kLongestRequest) {
  return next_packet(as_bytes(bytes), longest);
}

std::string request_bytes(Command command, std::int32_t id = 0, char letter = '\0',
                          std::string first = {}, std::string second = {}) {
  return request_packet({command, id, letter, std::move(first), std::move(second)});
}

// As the clients of Pgpool-II 4.3.5 send them.
TEST(PcpProtocol, requests_byte_by_byte) {
  EXPECT_EQ(request_bytes(Command::AskSalt), "M\0\0\0\4"s);
  EXPECT_EQ(request_bytes(Command::Login, 0, '\0', "op", "digest"), "R\0\0\0\x0eop\0digest\0"s);
  EXPECT_EQ(request_bytes(Command::NodeInfo, -1), "I\0\0\0\7-1\0"s);
  EXPECT_EQ(request_bytes(Command::ReloadConfig, 0, 'l'), "Z\0\0\0\5l"s);
  EXPECT_EQ(request_bytes(Command::PromoteNode, 0, 'n'), "J\0\0\0\x08\x30 \0n"s);
}

TEST(PcpProtocol, every_request_is_understood_again) {
  constexpr Command kAll[] = {
#define COMMAND(name, ...) Command::name,
#include "pcp/messages/commands.def"
#undef COMMAND
  };
  for (const Command command : kAll) {
    const std::string bytes = request_bytes(command, 7, 's', "a", "b");
    const NextPacket packet = next(bytes);
    ASSERT_EQ(packet.kind, NextPacket::Kind::Whole);
    const auto request = parse_request(packet.packet);
    ASSERT_TRUE(request) << bytes[0];
    EXPECT_EQ(request->command, command);
    for (std::size_t cut = 0; cut < bytes.size(); ++cut)
      EXPECT_EQ(next(std::string_view(bytes).substr(0, cut)).kind, NextPacket::Kind::More);
  }
}

TEST(PcpProtocol, impossible_lengths) {
  for (const std::string& bytes :
       {"M\0\0\0\0"s, "M\0\0\0\3"s, "M\0\0\1\4"s, "M\xff\xff\xff\xff"s, "M\x80\0\0\4"s})
    EXPECT_EQ(next(bytes).kind, NextPacket::Kind::Violation);
  EXPECT_EQ(next("M\0\0\1\3"s).kind, NextPacket::Kind::More) << "259 is the longest";
}

TEST(PcpProtocol, malformed_requests) {
  for (const std::string& bytes :
       {"?\0\0\0\4"s, "I\0\0\0\4"s, "I\0\0\0\5\0"s, "I\0\0\0\5x"s, "I\0\0\0\6x\0"s,
        "I\0\0\0\7\x31\0x"s, "M\0\0\0\5x"s, "T\0\0\0\4"s, "R\0\0\0\6a\0"s, "J\0\0\0\6\x31\0"s,
        "C\0\0\0\x10\x39\x39\x39\x39\x39\x39\x39\x39\x39\x39\x39\0"s}) {
    const NextPacket packet = next(bytes);
    ASSERT_EQ(packet.kind, NextPacket::Kind::Whole) << bytes;
    EXPECT_FALSE(parse_request(packet.packet)) << bytes;
  }
}

TEST(PcpProtocol, errors) {
  const std::string out = error_packet(make_fatal("XX000", "Some text", "Details", "Mend it"));
  EXPECT_EQ(out, "E\0\0\0\x30SFATAL\0CXX000\0Msome text\0Ddetails\0Hmend it\0\0"s);
  const Error error = parse_error(next(out, kLongestAnswer).packet.body);
  EXPECT_EQ(error.severity, Severity::Fatal);
  EXPECT_EQ(error.message, "some text");
  EXPECT_EQ(error.detail, "details");
  EXPECT_EQ(error.hint, "mend it");
  EXPECT_EQ(parse_error(as_bytes("SERROR\0CXX000\0Mbad\0Dworse\0Fx.c\0L1\0\0"s)).detail, "worse");
}

} // namespace
} // namespace weir::pcp
