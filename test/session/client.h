// A client of a Stage. It logs in with SCRAM, as init's file requires. The calls that wait run the
// stage meanwhile.
#pragma once

#include <optional>
#include <set>
#include <string>
#include <vector>

#include "common/auth/scram_client.h"
#include "test/session/stage.h"

namespace weir::test {

class Client {
public:
  static constexpr const char* kUser = "weir_scram";

  // Returns when the login has succeeded or failed.
  explicit Client(Stage& stage, const msg::Parameters& parameters = {});

  bool is_logged_in() const { return is_logged_in_; }
  // The errors of a login that has failed.
  const std::vector<Message>& login_errors() const { return login_errors_; }
  bool is_closed() const { return !socket_.is_open(); }

  void send(std::string_view bytes) { socket_.send(bytes); }
  // A message that has arrived, without waiting.
  std::optional<Message> poll();
  // Nothing if the connection has ended or Stage::kLongestWait has passed.
  std::optional<Message> read();
  // The outline() of the messages up to ReadyForQuery, without notices and parameters.
  std::string read_reply();
  std::string query(std::string_view sql);
  // The node on which a read runs. It fails the test if the read fails.
  int node_of_read();
  // Sends a cancel request, and does not wait.
  void cancel();

private:
  void log_in(msg::Parameters parameters);
  void authenticate(auth::ScramClient& scram, const Message& request);

  Stage& stage_;
  WireSocket socket_;
  bool is_logged_in_ = false;
  std::vector<Message> login_errors_;
  std::string cancel_key_;
  std::vector<WireSocket> cancel_sockets_;
};

inline constexpr const char* kPlainRead = "SELECT v FROM plain WHERE id = 1";

// Logs in and reads until every standby has run a read, so that lookups and server logins are over.
void warm_up(Stage& stage, std::set<int> standbys = {1, 2});

} // namespace weir::test
