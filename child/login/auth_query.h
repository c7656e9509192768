// Builds the query that looks up a user's password, and reads its result. Pure.
#pragma once

#include "child/backend/service_client.h"
#include "common/config/effective.h"

namespace weir::child {

struct StoredUser {
  bool exists = false;
  std::optional<auth::Secret> secret;
  std::string problem; // for the log: why there is no secret
};

ServiceQuery make_auth_query(const config::EffectiveAuthQuery& settings, const std::string& user);

// An error is for the log. It never contains a value of the result.
Result<StoredUser> read_auth_query(const Result<QueryRows>& rows, const std::string& user);

} // namespace weir::child
