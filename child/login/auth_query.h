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

// The method for which `stored` is the role's password in pg_authid on the backend nodes. Unknown
// if the lookup is an administrator's own, which may read a copy.
auth::AskedMethod method_of_role_password(const config::EffectiveAuthQuery& settings,
                                          const StoredUser& stored);

} // namespace weir::child
