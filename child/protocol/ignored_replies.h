// The replies to a COMMIT or ROLLBACK that nobody waits for. The connection's next request follows
// in the same stream, and this removes them before its user sees them. Pure.
#pragma once

#include <cstdint>
#include <string>

#include "common/base/bytes.h"

namespace weir::child {

class IgnoredReplies {
public:
  explicit IgnoredReplies(std::uint32_t outstanding = 0) : outstanding_(outstanding) {}

  // One more request was sent that returns no rows and leaves no transaction open.
  void expect() { ++outstanding_; }
  std::uint32_t outstanding() const { return outstanding_; }
  bool is_mid_message() const { return !partial_.empty(); }

  // Takes the next bytes from the server, and appends those for the connection's user to `kept`:
  // notifications, parameter reports, whatever announces the end of the connection, and all that
  // follows the last ignored reply. False if a request has failed; the connection is unusable then.
  bool filter(Bytes bytes, std::string& kept);

private:
  bool take(char tag, Bytes message, std::string& kept);

  std::string partial_;
  std::uint32_t outstanding_;
};

} // namespace weir::child
