// What a child asks its siblings of a (database, user) that it knows too little of to log a client
// in, and what they answer. Passwords, and what tells whether one is right, are in neither.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "child/state/session_snapshot.h"
#include "common/base/bytes.h"

namespace weir::child {

struct PairQuestion {
  std::int32_t asker = -1;  // child slot
  std::uint64_t number = 0; // comes back with the answer
  std::string database;
  std::string user;
  std::string startup_set; // a key of LoginInfo::startup_sets; empty: none is asked for
  bool operator==(const PairQuestion&) const = default;
};

struct PairAnswer {
  std::uint64_t number = 0;
  std::optional<SessionSnapshot::Pair> pair; // none: the sibling does not know, or not for certain
  std::uint64_t oldest_change = 0;           // LoginInfo's
  bool has_startup_set = false;
  SessionSnapshot::Parameters startup_set; // what the server makes of it
  bool operator==(const PairAnswer&) const = default;
};

std::string encode_question(const PairQuestion& question);
std::string encode_answer(const PairAnswer& answer);
// Nothing: these bytes are no such thing. Every length is checked, and names and values are such as
// a server could send.
std::optional<PairQuestion> decode_question(Bytes bytes);
std::optional<PairAnswer> decode_answer(Bytes bytes);

} // namespace weir::child
