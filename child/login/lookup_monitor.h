// Tests regularly whether auth_query can run, and publishes the result for /readyz. It does not
// depend on clients, so it also notices a repair after a load balancer has sent them all away.
//
// A round tries the lookup of each database until one works. Only the first running child does so,
// and only if http_port is set. With connect_on_demand, the rounds end once a lookup has worked.
#pragma once

#include <deque>
#include <optional>
#include <string>

#include "child/backend/service_client.h"
#include "child/runtime/callback_guard.h"

namespace weir::child {

class LookupMonitor {
public:
  explicit LookupMonitor(const BackendServices& services);

private:
  bool is_responsible() const;
  void start_round();
  void try_next();
  void list_databases();
  void run(ServiceQuery query, ServiceClient::Done done);
  void note_failure(const std::string& user, const std::string& database, const Error& error);
  void end_round(const std::string& problem);

  const BackendServices& services_;
  Timer next_round_{services_.runtime.loop(), [this] { start_round(); }};
  Timer next_database_{services_.runtime.loop(), [this] { try_next(); }};
  CallbackGuard guard_;
  std::optional<std::string> last_working_; // is tried first
  int failed_rounds_ = 0;

  // The current round.
  std::deque<std::string> untried_; // databases as clients name them
  bool must_list_ = false;          // the lookup runs in whichever database a client names
  std::string problem_;             // the first failure
};

} // namespace weir::child
