#include "child/state/session_snapshot.h"

#include "child/state/snapshot_record.h"

namespace weir::child {

namespace {

// Exchanges the values USUAL and "", which takes no space. Doing it twice restores TEXT.
void toggle_usual(std::string& text, std::string_view usual) {
  if (text.empty() || text == usual) text = text.empty() ? usual : "";
}

// Removes text that repeats other members, or restores it. That pays for the tags.
void toggle_repeated_text(SessionSnapshot& snapshot) {
  toggle_usual(snapshot.server_database, snapshot.database);
  toggle_usual(snapshot.server_user, snapshot.user);
  for (auto* parameters : {&snapshot.state.startup, &snapshot.told}) {
    for (auto& [name, value] : *parameters) {
      toggle_usual(name, "application_name");
      toggle_usual(value, snapshot.application_name);
    }
  }
  constexpr std::size_t kNameOffset = 5; // after the type and length of a Parse message
  for (auto& statement : snapshot.statements) {
    if (statement.parse_message.size() > kNameOffset)
      toggle_usual(statement.name, &statement.parse_message[kNameOffset]);
  }
}

} // namespace

void encode_snapshot(std::string& out, const SessionSnapshot& snapshot) {
  SessionSnapshot compact = snapshot;
  toggle_repeated_text(compact);
  record::encode(out, compact);
}

std::optional<SessionSnapshot> decode_snapshot(Bytes bytes) {
  auto snapshot = record::decode<SessionSnapshot>(bytes);
  if (!snapshot || snapshot->pool_mode > config::PoolMode::Statement ||
      snapshot->secret_from > SessionSnapshot::SecretFrom::Stored)
    return std::nullopt;
  toggle_repeated_text(*snapshot);
  return snapshot;
}

} // namespace weir::child
