// What pgweir has told a client whose work was lost with its server.
#pragma once

#include <string>

#include "test/support/connection.h"

namespace weir::test {

inline constexpr const char* kNoEffect = "closed, without an effect";
inline constexpr const char* kInDoubt = "closed, with an unknown outcome";

// After a statement has failed: kNoEffect or kInDoubt if pgweir has closed the connection with such
// a message. Otherwise some other text, for the report of the test.
inline std::string loss_of(const Connection& client) {
  // libpq makes a notice of an error that arrives between two statements.
  const std::string error =
      client.error() + (client.notices().empty() ? "" : client.notices().back());
  const auto says = [&](const char* words) { return error.find(words) != std::string::npos; };
  if (client.ok()) return "connected: " + error;
  if (says("the outcome of the request is unknown")) return kInDoubt;
  return says("server connection was lost") ? kNoEffect : "closed: " + error;
}

// The same, for a statement that finds out about the loss.
inline std::string loss_at(Connection& client, const std::string& sql) {
  const Answer answer = client.exec(sql);
  return answer.ok() ? answer.text() : loss_of(client);
}

// The statement fails, and the connection is closed with a message that contains `words`.
inline bool is_closed_at(Connection& client, const std::string& sql, const std::string& words) {
  return !client.exec(sql).ok() && !client.ok() && client.error().find(words) != std::string::npos;
}

} // namespace weir::test
