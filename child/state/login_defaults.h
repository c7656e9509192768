// What the server gives a session at login by ALTER ROLE ... SET and ALTER DATABASE ... SET, and
// how pgweir notices that it has changed: a statement that may have done so is known by its command
// tag, and counted in shared memory once its transaction is over (ServerStatus::login_changes). The
// next client of a (database, user) that logs in then has the primary asked for a fingerprint of
// what is set for the two. If it is another than before, the connections that were opened until
// then serve nobody new. A standby gets new connections of the pair only once it has the same
// fingerprint: it may not have replayed the change yet. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "child/state/login_info.h"

namespace weir::child {

// What a statement may have changed about later logins. Each value includes those before it.
enum class LoginChange : std::uint8_t {
  None,
  Indirect, // it ran code that could change roles, and such statements can be frequent
  Access,   // which roles may log in
  Defaults, // the settings of a new session, or which role has a name
};
LoginChange login_change_of(std::string_view command_tag);

// A SELECT of one text, which changes with the settings of `user` in the connection's database and
// with the role that has the name. Its role_part() is the same on all nodes that have replayed the
// same. The rest covers the server's own defaults, and needs a connection without other settings.
std::string ask_fingerprint(std::string_view user);
std::string_view role_part(std::string_view fingerprint);

// What defaults_query() finds beside the defaults of a new connection.
struct LoginFindings {
  std::string fingerprint;
  int major_version = 0;
  bool has_login_trigger = false;
};
// SettingsOnly reads no catalog table, so it gives no fingerprint and finds no login trigger.
enum class DefaultsScope : std::uint8_t { All, SettingsOnly };
std::string defaults_query(std::string_view user, DefaultsScope scope = DefaultsScope::All);
// Stores the defaults of `user` in `pair`. A malformed row changes nothing and returns nothing.
std::optional<LoginFindings> read_defaults(const std::vector<std::optional<std::string>>& row,
                                           const std::string& user, PairFacts& pair);

} // namespace weir::child
