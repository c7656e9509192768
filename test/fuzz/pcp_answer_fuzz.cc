// What a server, or something else that listens there, may tell a PCP client; and the client's file
// of passwords.
#include <cstdint>
#include <cstdlib>
#include <string>
#include <string_view>

#include "pcp/client/options.h"
#include "pcp/client/pass_file.h"
#include "pcp/client/print.h"

namespace {

using namespace weir;

constexpr std::string_view kToolNames[] = {
#define TOOL(name, ...) name,
#include "pcp/client/tools.def"
#undef TOOL
};

void require(bool condition) {
  if (!condition) std::abort();
}

} // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  pcp::Reply reply;
  Bytes rest = as_bytes(text);
  while (true) {
    const auto next = pcp::next_packet(rest, pcp::kLongestAnswer);
    if (next.kind != pcp::NextPacket::Kind::Whole) break;
    require(!pcp::print_error(pcp::parse_error(next.packet.body)).empty());
    const auto texts = pcp::texts_of(next.packet.body);
    if (!texts.empty())
      (texts[0] == "CommandComplete" ? reply.last : reply.rows.emplace_back())
          .assign(texts.begin() + 1, texts.end());
    rest = rest.subspan(next.size);
  }
  for (const std::string_view tool : kToolNames) {
    for (const char* more : {"-a", "-v"}) {
      pcp::ClientOptions options = pcp::parse_line({std::string(tool)}).options;
      options.all = more[1] == 'a';
      options.verbose = more[1] == 'v';
      const auto printed = pcp::print_reply(options, reply);
      require(printed || !printed.error().message.empty());
    }
  }
  pcp::password_in(text, "localhost", 9898, "op");
  return 0;
}
