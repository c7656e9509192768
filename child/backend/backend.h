// One server connection. It has exactly one owner at any time (cache, a session's connection set,
// or an attempt to log in) and one user that is told of its bytes.
#pragma once

#include <boost/unordered/unordered_flat_map.hpp>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "child/backend/backend_services.h"
#include "child/protocol/ignored_replies.h"
#include "child/protocol/reported_parameters.h"
#include "child/protocol/result_shape.h"
#include "child/protocol/server_statements.h"
#include "child/runtime/usage_counts.h"
#include "child/state/baseline.h"
#include "child/state/database_target.h"
#include "child/state/session_state.h"
#include "common/auth/backend_auth.h"
#include "common/base/clock.h"
#include "common/base/error.h"
#include "common/base/io/stream.h"
#include "common/base/round_trip.h"
#include "common/base/server_identity.h"
#include "common/base/unique_fd.h"
#include "common/ledger/ledger.h"

namespace weir::child {

class Backend;
struct BackendGroup;

// What decides whether a cached connection may serve a session: rule 3 of the session rules. FIXED
// are the startup parameters that SET cannot change, sorted.
struct BackendKey {
  std::string database;
  std::string user;
  std::string replication; // value of the startup parameter, empty: an ordinary connection
  std::vector<std::pair<std::string, std::string>> fixed;
  // `database` is a name on the backend nodes, and [databases] does not apply.
  bool on_nodes = false;

  DatabaseTarget target() const { return {database, user}; }
  // Whether it is an ordinary client's, with only the database and the user in the startup packet.
  bool is_default() const { return replication.empty() && fixed.empty() && !on_nodes; }
  bool operator==(const BackendKey&) const = default;
};

// Where its connections go now.
config::RoutePtr route_of(const BackendServices& services, const BackendKey& key);
inline ServerGroupPtr servers_of(const BackendServices& services, const BackendKey& key) {
  return services.groups.of(*route_of(services, key));
}

// Who uses the backend now.
class BackendUser {
public:
  // BYTES begin at a message or inside one that was taken in part. Returns how many were taken;
  // what is left comes again with more behind it.
  virtual std::size_t on_backend_bytes(Backend& backend, Bytes bytes) = 0;
  // What could not be written at once has been written.
  virtual void on_backend_drained(Backend& /*backend*/) {}
  // The connection has ended; the backend's socket is closed already. The owner gets rid of the
  // object.
  virtual void on_backend_lost(Backend& backend, const Error& error) = 0;

protected:
  ~BackendUser() = default;
};

// Examines what follows the last expected reply. NoticeResponse, ParameterStatus and
// NotificationResponse are harmless, the last one also in part. Anything else would be taken for
// the next reply, so the connection must be closed: this returns the cause.
std::optional<CloseCause> fault_after_reply(Bytes bytes);

enum class BackendState : std::uint8_t {
  Connecting,
  Authenticating,
  Idle,
  Busy,
  Resetting,
  Closing
};

// Tracks how long a connection occupies a slot on its server.
class BackendObserver {
public:
  virtual void on_pid(const Backend& backend) = 0;
  // pgweir closes the connection. The server process may live until `stream` ends.
  virtual void on_closing(Backend& backend, std::unique_ptr<Stream> stream) = 0;
  // The server has closed the connection.
  virtual void on_closed(Backend& backend) = 0;

protected:
  ~BackendObserver() = default;
};

// A connecting socket to a numeric address or a socket directory; invalid with errno set if that
// fails at once.
UniqueFd connect_socket(std::string_view host, int port, const config::Config* tuning = nullptr);

// The members of a Backend that stay as they are when it goes to another child: see hand_over.h.
struct BackendFacts {
  ServerAddress server;
  std::uint64_t serial = 0; // Runtime::next_serial(), for pooled connections
  ServerId server_id = 0;   // of a pooled connection that RoleFinder has identified
  Sighting sighting;        // as AddressWatch has read it, or else that of its endpoint
  std::int32_t pid = 0;
  std::string cancel_key; // as the server sent it; no client learns it
  std::uint64_t uses = 0;
  // changes of logins (login_defaults.h) that it was opened behind, for certain
  std::uint64_t login_change = 0;
  std::uint64_t defaults = 0; // the DefaultsId of its login
  Baseline baseline;
  // ServerStatus::outside_ddl at its login or last reset.
  std::uint64_t outside_ddl = 0;
  // The custom parameters that its earlier clients may have set. No reset removes their names.
  parser::SettingBits custom_settings = 0;
};

class Backend final : public StreamHandler, public ServerStatements, public BackendFacts {
public:
  Backend(const BackendServices& services, int node, BackendKey key);
  ~Backend();
  Backend(const Backend&) = delete;
  Backend& operator=(const Backend&) = delete;

  // Starts a connect to `server`; the user hears
  // on_backend_drained when it is writable, or on_backend_lost. False with errno if it fails at
  // once.
  bool connect();

  // A connection of another child, logged in and idle, is this one's now; it is Busy until it is
  // stored.
  void take_over(UniqueFd fd);
  // It is another child's: only the descriptor is closed.
  void leave_to_another();
  // Ends it for this process, and leaves the socket open.
  Stream::Remains detach();

  int node() const { return node_; }
  // As they were when it was opened.
  const config::RoutePtr& route() const { return route_; }
  const ServerGroupPtr& servers() const { return servers_; }
  std::string name() const { return servers_->name_of(node_, server); }
  // Nothing new is sent here: the node has another address by now, its address has a server that
  // supersedes this one, or see `finishes_read`.
  bool has_moved() const;
  // Whether its address still leads to its server.
  Standing standing() const {
    const bool is_same = endpoint_ == nullptr || endpoint_->server.id == sighting.id;
    return is_same ? Standing::Current : standing_of_other_server();
  }
  // Null before the address is known.
  const std::shared_ptr<KnownEndpoint>& endpoint() const { return endpoint_; }
  // What it was when this was opened (Cluster::place).
  std::uint64_t place() const { return place_; }
  const BackendKey& key() const { return key_; }
  BackendState state() const { return state_; }
  // QUIETLY: for a transaction; its shared row follows within a second.
  void set_state(BackendState state, bool quietly = false);
  void set_user(BackendUser* user) { user_ = user; }
  BackendUser* user() const { return user_; }

  bool send(Bytes bytes);
  bool send(std::string_view text) { return send(as_bytes(text)); }
  void send_soon(Bytes bytes) {
    if (stream_) stream_->write_soon(bytes);
  }
  // The last request has ended the transaction and cannot fail, so its reply is not awaited: the
  // user gets `reply` now, in place of the server's. If it fails after all, the connection is lost.
  void anticipate(Bytes reply);
  std::size_t pending() const { return stream_ ? stream_->pending() : 0; }
  // Only while alive().
  Stream& stream() { return *stream_; }
  const TlsSession* tls() const { return stream_ ? stream_->tls() : nullptr; }
  // A reload has changed the TLS settings since this connection was opened.
  bool has_old_tls_settings() const {
    return tls_version_ != services_.runtime.server_tls_version();
  }
  int fd() const { return stream_ ? stream_->fd() : -1; }
  // In microseconds, measured at the first call.
  std::int64_t round_trip_us() const {
    if (round_trip_us_ < 0) round_trip_us_ = least_round_trip_us(fd());
    return round_trip_us_;
  }
  void pause_reading() {
    if (stream_) stream_->pause_reading();
  }
  void resume_reading() {
    if (stream_) stream_->resume_reading();
  }
  bool alive() const { return stream_ != nullptr; }
  // Nothing that was read or written is still here.
  bool quiet() const { return left_over_.empty() && pending() == 0; }
  // See Stream::has_buffered_input().
  bool has_buffered_input() const { return stream_ && stream_->has_buffered_input(); }
  // Says Terminate where that makes sense and closes the socket, or leaves that to Leases, who wait
  // for the server.
  void close(CloseCause cause);
  // As if the server had closed the connection: the user hears of it.
  void give_up(Error error, CloseCause cause) { lost(std::move(error), cause); }
  // A server that stops or recovers from a crash warns each of its clients first. True if the
  // NoticeResponse is that warning, which then becomes `farewell`.
  bool note_farewell(Bytes notice);
  // Set once the connection has ended. It was counted under this cause.
  std::optional<CloseCause> close_cause() const { return close_cause_; }
  // The connection is closed for this cause when it is released. The first cause stays.
  void taint(CloseCause cause) { taint_ = taint_.value_or(cause); }
  std::optional<CloseCause> tainted() const { return taint_; }
  // Reads what has arrived, if anything has: true. The user is told; the connection may be lost
  // thereby.
  bool look();
  // Offers what was left over again, e.g. after the user changed its mind.
  void poke();
  // For a user that gives up the connection while bytes are on offer: `rest` is their end, which
  // belongs to the next user. on_backend_bytes() then returns the size of the whole offer.
  void put_back(Bytes rest);
  // Each received byte is in exactly one place: taken, on offer to a user, or left over. Otherwise
  // the next user would get a part of the last one's reply.
  bool input_adds_up() const { return received_ == taken_ + on_offer_ + left_over_.size(); }

  // Facts of the login.
  ProbedReplay replay;
  auth::AskedMethod auth_method = auth::AskedMethod::Unknown;
  ReportedParameters parameters;
  IgnoredReplies ignored; // see anticipate()
  Monotonic connected_at;
  Monotonic released_at;
  BackendObserver* observer = nullptr; // set for every connection that has a lease
  BackendGroup* home = nullptr;        // where the cache has it
  int row = -1;                        // slot in the shared backend rows
  int session_slot = -1;               // of the client that held it last
  bool row_is_old = false;             // what it shows is not what is
  bool counted = false;                // among this child's connections in use
  bool finishes_read = false;   // a switchover does not wait for its read; it is closed afterwards
  std::uint32_t generation = 0; // of its group's settings when it was opened
  ledger::LeaseId lease = -1;   // its place in the account of all connections; -1: it needs none
  bool is_extra = false;        // it came while its pool had grown for a lock queue
  UsageCounts::Hold hold;       // for the statement that acquired it, while a session has it
  std::uint64_t running = 0;    // the fingerprint of the statement that its transaction runs now
  Monotonic sent_at{};          // of its session's latest batch

  // What of a session has been applied here, in its versions; 0: a fresh connection, or one made
  // like it. kAsImage: it was given back with a session's state, which IMAGE tells.
  static constexpr StateVersion kAsImage = ~StateVersion{0};
  StateVersion applied = 0;
  StateImagePtr image;
  // The session, by its number, whose code may have left settings that `image` lacks; 0: none.
  // For any other user, the connection has unknown_image().
  std::uint64_t ran_code_for = 0;
  bool has_unknown_settings_for(std::uint64_t session) const {
    return ran_code_for != 0 && ran_code_for != session;
  }
  // It was opened before this child knew whether its database has a login event trigger.
  bool may_lack_baseline = false;
  // The only session, by its number, that may have drawn from sequences here; 0: none has.
  // kSeveral: more than one.
  static constexpr std::uint64_t kSeveral = ~std::uint64_t{0};
  std::uint64_t drawn_by = 0;
  // The transaction status of the last ReadyForQuery.
  char status = 'I';
  // What the server said before it ended this connection; empty: nothing, or it has not.
  Error farewell;
  bool owes_baseline = false;   // a RESET of its client has just removed a part of it
  bool commit_canceled = false; // a cancel request may end a commit's wait for a standby
  // It may have settings that no probe shows: DISCARD ALL must run before another client uses it.
  bool needs_reset = false;
  std::uint64_t current_outside_ddl() const;
  // Its clients may have run code whose definition pgweir did not know, and left state.
  bool predates_outside_ddl() const { return outside_ddl != current_outside_ddl(); }

private:
  Standing standing_of_other_server() const;
  void find_endpoint();
  void on_readable() override;
  void on_drained() override;
  void lost(Error error, CloseCause cause, bool by_server = false);
  void let_go(bool over, CloseCause cause);
  void count_close(CloseCause cause);
  void offer(Bytes bytes);
  void receive_filtered(Bytes bytes);
  void read_failed(Stream::Outcome outcome);

  const BackendServices& services_;
  const int node_;
  const std::uint64_t place_;
  const std::uint32_t tls_version_ = services_.runtime.server_tls_version();
  const BackendKey key_;
  const config::RoutePtr route_ = route_of(services_, key_);
  const ServerGroupPtr servers_ = services_.groups.of(*route_);
  std::shared_ptr<KnownEndpoint> endpoint_;
  BackendState state_ = BackendState::Connecting;
  BackendUser* user_ = nullptr;
  std::optional<CloseCause> taint_;
  std::optional<CloseCause> close_cause_;
  mutable std::int64_t round_trip_us_ = -1;
  std::unique_ptr<Stream> stream_;
  std::string left_over_; // bytes that the user did not take yet
  // In bytes, for input_adds_up().
  std::uint64_t received_ = 0;
  std::uint64_t taken_ = 0;
  std::uint64_t on_offer_ = 0;
};

} // namespace weir::child
