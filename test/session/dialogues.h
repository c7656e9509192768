// What typical drivers send, with the requests by which model::Session predicts the replies.
#pragma once

#include <string>
#include <vector>

#include "test/support/session_model.h"

namespace weir::test {

// The parameter in which a dialogue keeps a setting, and its value at login.
inline constexpr const char* kModelParameter = "TimeZone";
inline constexpr const char* kLoginSetting = "abc";

// What a client sends before it waits for ReadyForQuery.
struct Exchange {
  std::vector<model::Request> requests;
  std::string bytes;
  // The client sends `rest` at the first reply that has one of these tags.
  std::string continues_at{};
  std::string rest{};
};

struct Dialogue {
  enum class Kind {
    PlainReads, // short reads outside a transaction, which run again elsewhere until their first
                // row
    Other
  };
  std::string name;
  Kind kind;
  std::vector<Exchange> exchanges;
};

// One Query message.
Exchange simple(const std::vector<model::Statement>& statements);

// Every value that a dialogue writes differs from its others.
std::vector<Dialogue> typical_dialogues();

} // namespace weir::test
