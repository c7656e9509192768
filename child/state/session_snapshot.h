// What one client's session is while nothing of it is under way and no server connection is its
// own: small enough to be kept for thousands of idle clients, and to be sent to another process of
// pgweir together with the client's socket.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "child/protocol/prepared.h"
#include "child/state/login_info.h"
#include "child/state/session_state.h"
#include "common/base/bytes.h"
#include "common/config/section_settings.h"

namespace weir::child {

struct SessionSnapshot {
  struct Statement {
    std::string name;
    std::string parse_message; // whole
    PreparedUnder under;
    std::uint64_t generation = 0;
    std::optional<std::string> settings = {}; // by which it was parsed
    ResultShape shape = 0;
    // Only an upgrade saves the statements of SQL PREPARE.
    bool by_sql = false;
    std::string prepare_text = {};
    bool has_facts = false;
    bool operator==(const Statement&) const = default;
  };

  // Who it is: see ClientIdentity and BackendKey.
  std::string user;
  std::string database;
  std::string application_name;
  std::string peer;
  std::int32_t peer_port = 0;
  std::string server_database;
  std::string server_user;
  ParameterList fixed;

  std::int64_t connected_epoch = 0; // seconds
  std::uint32_t cancel_pid = 0;
  std::uint32_t cancel_secret = 0;
  std::uint64_t number = 0; // of the session in its process
  config::PoolMode pool_mode = config::PoolMode::Session;
  // What servers are told at login: nothing, what the users' file has, a token, a clear text
  // password, or what a file would hold.
  enum class SecretFrom : std::uint8_t { None, File, Token, Plain, Stored };
  SecretFrom secret_from = SecretFrom::None;
  std::string secret; // of the last two
  std::string client_key;

  SessionState::Saved state;
  ParameterList told; // ParameterStatus beyond what every client of the pair is told
  std::vector<Statement> statements;
  std::uint64_t generation = 0; // of the statement that was prepared last

  std::int32_t reader_node = -1;
  double redirect_unit = -1;

  bool transactions_kept = false;
  bool reads_kept = false;
  bool asks_sequences = false;   // it has called currval() or lastval()
  std::optional<PairFacts> pair; // for a process that may not know the database and user
  std::int64_t last_write = 0;   // monotonic milliseconds
  std::uint64_t serial = 0;
  bool check_deferred = false;          // see ClientContext
  std::uint64_t nextval_connection = 0; // see SequenceTracker
  std::uint64_t unread_tables = 0;
  std::int64_t last_read_us = 0;   // see CausalReads
  std::int32_t last_read_node = 0; // plus one, so that none takes no space
  std::int64_t last_read_server = 0;
  std::uint64_t awaited_lsn = 0;
  std::uint64_t settings_read = 0; // see CustomSettingUse
  std::uint64_t settings_set = 0;
  bool on_standby_port = false;
  bool standby_only = false;
  bool has_converted = false;     // see CustomSettingUse
  bool may_lack_settings = false; // these two: see SavedSettings
  std::vector<std::string> saved_settings;

  bool operator==(const SessionSnapshot&) const = default;
};

// Appends SNAPSHOT to OUT.
void encode_snapshot(std::string& out, const SessionSnapshot& snapshot);

// The other way: none if BYTES are not the whole of one.
std::optional<SessionSnapshot> decode_snapshot(Bytes bytes);

} // namespace weir::child
