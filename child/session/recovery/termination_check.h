// Finds out why a server has ended a running read with 57P01. pg_terminate_backend() and a shutdown
// send the same message, but only after a shutdown may the read run again elsewhere.
// A new login tells them apart: a server that is shutting down refuses it (rule 14).
#pragma once

#include <memory>

#include "child/backend/unpooled_connection.h"
#include "child/session/core/client_context.h"

namespace weir::child {

class TerminationCheck {
public:
  enum class Cause : std::uint8_t { Unknown, Administrator, Shutdown };

  // Starts a check, or returns the one that is running for the same server, so that many terminated
  // reads cause one login. It wakes the waiting sessions when the cause is known.
  static std::shared_ptr<const TerminationCheck> join(const ClientContext& client,
                                                      const Backend& lost);
  TerminationCheck(const ClientContext& client, const Backend& lost);

  Cause cause() const { return cause_; }
  // For the client, if it was an administrator.
  Error error() const;

private:
  void on_login(const LoginFailure* failure);
  void conclude(Cause cause);

  WaitQueue& waiters_;
  const int node_;
  const ServerId server_;
  Cause cause_ = Cause::Unknown;
  std::unique_ptr<UnpooledConnection> probe_;
};

} // namespace weir::child
