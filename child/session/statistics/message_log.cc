#include "child/session/statistics/message_log.h"

#include "common/wire/frame.h"

namespace weir::child {
namespace {

using wire::Direction;

std::string_view logged_name(Direction direction, char tag) {
  struct Row {
    Direction direction;
    char tag;
    std::string_view name;
  };
  static constexpr Row kRows[] = {
#define MESSAGE(way, tag, name, ...) {Direction::way, tag, #name},
#include "common/wire/messages.def"
#undef MESSAGE
  };
  for (const Row& row : kRows) {
    if (row.direction == direction && row.tag == tag) return row.name;
  }
  return "unknown";
}

// Removes the first message from `bytes`.
std::optional<wire::FrameHeader> take_frame(Direction direction, Bytes& bytes) {
  const wire::FrameHeader header = wire::peek_frame(direction, bytes);
  if (header.status != wire::FrameStatus::Ok) return std::nullopt;
  bytes = bytes.subspan(std::min(header.total(), bytes.size()));
  return header;
}

} // namespace

void log_client_messages(const ClientContext& client, Bytes bytes) {
  if (!client.config().log_client_messages) return;
  while (const auto header = take_frame(Direction::FromClient, bytes))
    client.write_log(log::Level::Log, "{} message from frontend, {} bytes",
                     logged_name(Direction::FromClient, header->tag), header->total());
}

void log_server_messages(const ClientContext& client, int node, Bytes bytes) {
  const config::MessageLog mode = client.modes().backend_messages;
  if (mode == config::MessageLog::None) return;
  while (const auto header = take_frame(Direction::FromServer, bytes)) {
    int count = 1;
    while (mode == config::MessageLog::Terse &&
           wire::peek_frame(Direction::FromServer, bytes).tag == header->tag &&
           take_frame(Direction::FromServer, bytes))
      ++count;
    client.write_log(log::Level::Log, "{} message from backend {}{}",
                     logged_name(Direction::FromServer, header->tag), node,
                     count > 1 ? fmt::format(", {} times", count) : "");
  }
}

} // namespace weir::child
