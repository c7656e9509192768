// server_loss_action.
#pragma once

#include "child/session/core/client_context.h"
#include "common/base/sqlstate.h"

namespace weir::child {

inline bool disconnects_on_loss(const ClientContext& client) {
  return client.route().client.server_loss_action == config::LossAction::Disconnect;
}

// The form in which the client gets an error that a lost server has caused. If that is FATAL, the
// caller must disconnect. Drivers take class 08 as a broken connection.
inline Error as_server_loss(const ClientContext& client, Error error) {
  if (!disconnects_on_loss(client)) return error;
  error.severity = Severity::Fatal;
  error.sqlstate = sqlstate::kConnectionFailure;
  return error;
}

} // namespace weir::child
