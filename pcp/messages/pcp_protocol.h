// The packets of PCP, Pgpool-II's protocol for operators, and what they say. Pure; every byte may
// come from anybody.
//
//   packet = letter, length (four bytes, big-endian, counts itself), body
//   body   = texts with a NUL behind each, but for what commands.def says
//   error  = 'E' { field letter, text, NUL } NUL        S severity, C SQLSTATE, M message, D
//   detail, H hint
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/bytes.h"
#include "common/base/error.h"

namespace weir::pcp {

enum class Command : std::uint8_t {
#define COMMAND(name, ...) name,
#include "pcp/messages/commands.def"
#undef COMMAND
};

struct Packet {
  char letter = '\0';
  Bytes body;
};

// A length is at least that of itself.
inline constexpr std::uint32_t kShortest = 4;
// Requests are short: Pgpool-II takes no longer ones either.
inline constexpr std::uint32_t kLongestRequest = 259;
// What a client takes from a server.
inline constexpr std::uint32_t kLongestAnswer = 1U << 24U;
// Pgpool-II's weights are shares of its RAND_MAX.
inline constexpr double kWholeWeight = 2147483647;

struct NextPacket {
  enum class Kind { Whole, More, Violation } kind = Kind::More;
  Packet packet;            // its body lies in the bytes given
  std::size_t size = 0;     // Whole: of the packet in them
  std::uint32_t length = 0; // Violation: as the packet claims
};
// The packet at the start of BYTES, whose length may be at most LONGEST.
NextPacket next_packet(Bytes bytes, std::uint32_t longest);

struct Request {
  Command command = Command::Nothing;
  std::int32_t id = 0; // Id, Promotion
  char letter = '\0';  // Letter, Promotion: 'n' or 's', switchover
  std::string first{}; // Pair
  std::string second{};
};
// Nothing: no such command, or its body is malformed.
std::optional<Request> parse_request(const Packet& packet);
std::string request_packet(const Request& request);
char answer_letter(Command command);

std::string raw_packet(char letter, std::string_view body);
// A packet of TEXTS.
std::string text_packet(char letter, const std::vector<std::string_view>& texts);
// Old clients look for the letters S, D and M where a text begins: no text is sent that begins so.
std::string error_packet(const Error& error);

// The texts of a body; what stands behind its last NUL is left out.
std::vector<std::string_view> texts_of(Bytes body);
Error parse_error(Bytes body);

} // namespace weir::pcp
