#include "child/state/session_snapshot.h"

#include "child/state/record_fields.h"

namespace weir::child {
namespace {

using namespace record; // NOLINT: they are this file's vocabulary

template <typename Codec, typename Entry> void entry_fields(Codec& codec, Entry& entry) {
  field(codec, entry.parameter);
  field(codec, entry.replay);
  field(codec, entry.literal);
  field(codec, entry.has_literal);
  field(codec, entry.is_reset);
  field(codec, entry.stamp);
}
template <typename Codec, typename Statement>
void statement_fields(Codec& codec, Statement& statement) {
  field(codec, statement.name);
  field(codec, statement.parse_message);
  field(codec, statement.under.state);
  field(codec, statement.under.catalog);
  field(codec, statement.under.local);
  field(codec, statement.generation);
  optional_text(codec, statement.settings);
  field(codec, statement.shape);
}

template <typename Codec, typename Snapshot> void fields(Codec& codec, Snapshot& snapshot) {
  for (auto* text :
       {&snapshot.user, &snapshot.database, &snapshot.application_name, &snapshot.peer,
        &snapshot.server_database, &snapshot.server_user, &snapshot.secret, &snapshot.client_key}) {
    field(codec, *text);
  }
  field(codec, snapshot.peer_port);
  list(codec, snapshot.fixed, kPair);
  field(codec, snapshot.connected_epoch);
  field(codec, snapshot.cancel_pid);
  field(codec, snapshot.cancel_secret);
  field(codec, snapshot.number);
  choice(codec, snapshot.pool_mode, config::PoolMode::Statement);
  choice(codec, snapshot.secret_from, SessionSnapshot::SecretFrom::Stored);
  list(codec, snapshot.state.startup, kPair);
  list(codec, snapshot.state.entries, [](auto& each, auto& entry) { entry_fields(each, entry); });
  field(codec, snapshot.state.in_packets);
  for (auto* version : {&snapshot.state.version, &snapshot.state.startup_stamp,
                        &snapshot.state.reset_stamp, &snapshot.state.discard_stamp})
    field(codec, *version);
  list(codec, snapshot.told, kPair);
  list(codec, snapshot.statements,
       [](auto& each, auto& statement) { statement_fields(each, statement); });
  field(codec, snapshot.generation);
  field(codec, snapshot.reader_node);
  field(codec, snapshot.redirect_unit);
  for (auto* flag : {&snapshot.unusual_isolation, &snapshot.serializable_default,
                     &snapshot.transactions_kept, &snapshot.reads_kept, &snapshot.asks_sequences})
    field(codec, *flag);
  optional_pair(codec, snapshot.pair);
}

} // namespace

void encode_snapshot(std::string& out, const SessionSnapshot& snapshot) {
  Writer writer(out);
  fields(writer, snapshot);
}

std::optional<SessionSnapshot> decode_snapshot(Bytes bytes) {
  Reader reader(bytes);
  SessionSnapshot snapshot;
  fields(reader, snapshot);
  if (!reader.done()) return std::nullopt;
  return snapshot;
}

} // namespace weir::child
