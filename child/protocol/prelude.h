// The answers to a prelude: what pgweir sends in front of a client's batch, in the same write, to
// bring the connection to where the session is (prelude_messages in replay_messages.h). None of
// them is the client's. A prelude has no Sync, so a server that refuses any of it skips the batch
// too (PostgreSQL protocol, "Extended Query"). Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "child/protocol/reported_parameters.h"
#include "common/base/bytes.h"

namespace weir::child {

class PreludeAnswers {
public:
  enum class Outcome : std::uint8_t {
    Pending,
    Done,    // what follows answers the client's batch
    Refused, // nothing of the client's batch has run, or will
    Lost,    // a pooler in between has lost the server, which may have run the batch
    Invalid, // no server answers so: nothing is known
  };
  struct Step {
    Outcome outcome = Outcome::Pending;
    std::size_t taken = 0; // while it is Pending the rest is to come again, with more behind it
  };

  // The prelude ends with the last of that many Close messages.
  explicit PreludeAnswers(std::size_t closes = 1) : closes_left_(closes) {}
  std::size_t closes_left() const { return closes_left_; }

  // What the server reports on the way is noted in PARAMETERS.
  Step read(Bytes bytes, ReportedParameters& parameters);
  // The body of the first DataRow. Empty if there was none, or if it was long.
  Bytes first_row() const { return as_bytes(first_row_); }

private:
  std::size_t closes_left_;
  std::size_t missing_ = 0; // of a message that has come in part
  std::string first_row_;
  bool has_seen_row_ = false;
};

} // namespace weir::child
