// What PCP clients may send: packets in any pieces, what they ask for, and the file of their users.
#include <cstdint>
#include <cstdlib>
#include <string>
#include <string_view>

#include "common/auth/pcp_users.h"
#include "pcp/messages/credentials.h"
#include "pcp/messages/pcp_protocol.h"

namespace {

using namespace weir;

void require(bool condition) {
  if (!condition) std::abort();
}

void one_packet(const pcp::Packet& packet) {
  const auto request = pcp::parse_request(packet);
  if (!request) return;
  // What was understood can be said again, and means the same.
  const std::string again = pcp::request_packet(*request);
  const auto next = pcp::next_packet(as_bytes(again), pcp::kLongestRequest + 2);
  require(next.kind == pcp::NextPacket::Kind::Whole && next.size == again.size());
  const auto parsed = pcp::parse_request(next.packet);
  require(parsed && parsed->command == request->command && parsed->id == request->id &&
          parsed->letter == request->letter);
  require(parsed->first == request->first && parsed->second == request->second);
}

} // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  Bytes rest = as_bytes(text);
  while (true) {
    const auto next = pcp::next_packet(rest, pcp::kLongestRequest);
    if (next.kind != pcp::NextPacket::Kind::Whole) break;
    require(next.size >= 5 && next.size <= pcp::kLongestRequest + 1 && next.size <= rest.size());
    // A packet that is not all there is no packet yet, and never a violation.
    for (std::size_t cut = 0; cut < next.size; ++cut)
      require(pcp::next_packet(rest.first(cut), pcp::kLongestRequest).kind ==
              pcp::NextPacket::Kind::More);
    one_packet(next.packet);
    rest = rest.subspan(next.size);
  }
  const auto hash = auth::pcp_hash_of(text, "op");
  require(!hash || hash->size() == 32);
  require(auth::pcp_file_warnings(text, "pcp.conf").size() <= 100);
  return 0;
}
