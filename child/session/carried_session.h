// A client that an upgrade takes to the new program. Its socket and those of its `connections`
// travel beside it, in that order.
#pragma once

#include "child/backend/carried_connection.h"
#include "child/console/console_client.h"
#include "child/notify/notification_queue.h"
#include "child/state/carried_effects.h"

namespace weir::child {

BOOST_DESCRIBE_STRUCT(Notification, (), (channel, message))

struct CarriedSession {
  enum class Kind : std::uint8_t {
    Session,
    Console,
    Unread // its login has not begun, so only its address counts
  };
  // A transaction of which pgweir has answered only the BEGIN.
  struct Begun {
    std::string text;
    parser::Hint::Kind hint = parser::Hint::Kind::None;
    std::int32_t hinted_node = -1;
    bool matches_pattern = false;
  };

  Kind kind = Kind::Session;
  std::string snapshot; // see encode_snapshot()
  Backlog backlog;
  Monotonic active_at{};

  std::vector<CarriedConnection> connections;
  std::optional<CarriedEffects> effects;                      // none: it has no pin
  std::vector<std::pair<std::string, std::string>> overrides; // PGPOOL SET
  std::uint64_t catalog_epoch = 0;                            // for PreparedUnder
  std::optional<Begun> begun;
  // Of its shared LISTEN connection, among those of its child, from 1.
  std::uint32_t listener = 0;
  std::vector<std::string> channels;
  std::vector<Notification> notifications;

  ConsoleAccess console_access = ConsoleAccess::None;
  std::vector<std::pair<std::string, std::string>> console_statements; // names and texts
  bool has_suspended = false;      // the console client's SUSPEND ends when it leaves
  bool has_stale_defaults = false; // a statement may have changed them
};
BOOST_DESCRIBE_STRUCT(CarriedSession::Begun, (), (text, hint, hinted_node, matches_pattern))
BOOST_DESCRIBE_STRUCT(CarriedSession, (),
                      (kind, snapshot, backlog, active_at, connections, effects, overrides,
                       catalog_epoch, begun, listener, channels, notifications, console_access,
                       console_statements, has_suspended, has_stale_defaults))

} // namespace weir::child
