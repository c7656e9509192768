// A server connection that an upgrade takes to the new program: one that a session holds, or a
// shared LISTEN connection. No request is under way on it.
#pragma once

#include "child/backend/backend.h"
#include "common/base/record.h"

namespace weir {
BOOST_DESCRIBE_STRUCT(Sighting, (), (id, system, timeline, in_recovery))
} // namespace weir

namespace weir::child {

BOOST_DESCRIBE_STRUCT(StateImage::Setting, (), (parameter, replay))
BOOST_DESCRIBE_STRUCT(StateImage, (), (settings))
BOOST_DESCRIBE_STRUCT(Baseline, (), (kind, values, statements, asked, privileged))
BOOST_DESCRIBE_STRUCT(ServerAddress, (), (host, address, port))
BOOST_DESCRIBE_STRUCT(BackendKey, (), (database, user, replication, fixed, on_nodes))
BOOST_DESCRIBE_STRUCT(BackendFacts, (),
                      (server, serial, server_id, sighting, pid, cancel_key, uses, login_change,
                       defaults, baseline, outside_ddl, custom_settings))

// The bytes of a socket that one process has read or accepted, and the next one must pass on.
struct Backlog {
  std::string unread;
  std::string unsent;
};
BOOST_DESCRIBE_STRUCT(Backlog, (), (unread, unsent))

struct CarriedConnection {
  enum class Sequences : std::uint8_t { Unused, Own, Others };

  BackendKey key;
  BackendFacts facts;
  Monotonic connected_at{};
  std::vector<std::pair<std::string, std::string>> parameters;
  Backlog backlog;

  // The rest is about the session that holds it.
  std::uint64_t route = 0; // config::Route::fingerprint
  bool is_outdated = false;
  bool is_home = false;
  StateVersion applied = 0;
  std::optional<StateImage> image; // none: unknown_image()
  bool ran_code = false;
  Sequences sequences = Sequences::Unused;
  std::vector<std::pair<std::string, std::uint64_t>> prepared;
  std::vector<std::pair<std::string, ResultShape>> shapes;
  std::vector<std::string> shared_statements; // their names, which the new program does not use
};
BOOST_DESCRIBE_STRUCT(CarriedConnection, (),
                      (key, facts, connected_at, parameters, backlog, route, is_outdated, is_home,
                       applied, image, ran_code, sequences, prepared, shapes, shared_statements))

// Takes the socket of a stream that leaves, and returns what the next process needs with it.
using TakeSocket = std::function<Backlog(Stream::Remains)>;

bool can_carry(const Backend& backend);
// Fills the first group of members. The connection has ended for this process afterwards.
CarriedConnection carry_connection(Backend& backend, const TakeSocket& take);
// The other way. Null if the configuration no longer has that server for the connection.
std::unique_ptr<Backend> revive_connection(const BackendServices& services,
                                           CarriedConnection& carried, UniqueFd socket);

} // namespace weir::child
