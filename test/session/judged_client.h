// A Client whose every reply is compared with model::Session. The first wrong reply ends its work.
#pragma once

#include <string>

#include "test/session/client.h"
#include "test/session/dialogues.h"

namespace weir::test {

// What the faults so far allow a client to see.
struct Excuses {
  bool cancel = false; // query_canceled
  bool loss = false;   // the errors of a lost server, and a closed connection
};

class JudgedClient {
public:
  // Logs in. `excuses` may change at any time.
  JudgedClient(Stage& stage, model::Writes& writes, const Excuses& excuses);

  // False once the connection has ended or a reply was wrong.
  bool works() const { return wrong_.empty() && !has_ended_; }
  // Empty if everything was right.
  const std::string& wrong() const { return wrong_; }
  char status() const { return model_.status(); }
  // The outline() of all replies.
  const std::string& transcript() const { return transcript_; }

  // Returns when each request has had its ending.
  void run(const Exchange& exchange);
  // Nothing but a FATAL error may have arrived since the last ending.
  void expect_silence();
  // The reply to SHOW ROUTE, for the report of a failure.
  std::string route_of_a_read() { return client_.query("SHOW ROUTE $$TABLE model.numbers$$"); }
  void cancel() { client_.cancel(); }

private:
  void judge(const Message& reply);
  void on_end(const std::string& how);

  const Excuses& excuses_;
  Client client_;
  model::Session model_;
  std::string wrong_;
  std::string transcript_;
  bool has_ended_ = false;
};

} // namespace weir::test
