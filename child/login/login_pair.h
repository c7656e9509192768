// What is known of a (database, user), from one process to another: see LoginInfo and
// SessionSnapshot::Pair.
#pragma once

#include <cstdint>

#include "child/backend/backend.h"
#include "child/pool/backend_cache.h"
#include "child/state/login_info.h"
#include "child/state/session_snapshot.h"

namespace weir::child {

SessionSnapshot::Pair facts_of_pair(const LoginInfo& info);

// The other process may have learnt of a change of what the pair's logins give: what it knows is
// newer than what is known here.
void follow_change(LoginCache& logins, BackendCache& backends, const std::string& database,
                   const std::string& user, LoginInfo& info, const SessionSnapshot::Pair& pair);

// What another process knows of the pair is good here if this one does not know better. TOLD: gets
// what a client of the pair that was told all that may believe beyond what is known here.
void learn_pair(LoginInfo& info, SessionSnapshot::Pair pair, ParameterList& told);

// Both, for a login that is still to come. OLDEST_CHANGE: the other process's. False: what is known
// here is newer, and nothing was learnt.
bool learn_of_siblings(LoginCache& logins, BackendCache& backends, const std::string& database,
                       const std::string& user, LoginInfo& info, SessionSnapshot::Pair pair,
                       std::uint64_t oldest_change);

} // namespace weir::child
