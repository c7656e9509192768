// Makes a standby the primary, by SQL: asks it to leave recovery, and sees over the same connection
// that it has done so. It knows nothing of other nodes: who shall be promoted, and that the old
// primary is out of the way, is the caller's.
#pragma once

#include <functional>
#include <string>

#include "common/base/io/event.h"
#include "common/base/result.h"
#include "common/pgclient/server_query.h"

namespace weir::cluster {

class Promotion {
public:
  // Called once, from the loop; may destroy the Promotion. Good: the server takes writes. An error:
  // see begun().
  using Done = std::function<void(Status)>;

  // Begins at once. LIMIT: for all of it.
  Promotion(EventLoop& loop, ServerLogin standby, Milliseconds limit, Done done);
  Promotion(const Promotion&) = delete;
  Promotion& operator=(const Promotion&) = delete;

  // The server was told to: after an error too it may become writable at any time. False: nothing
  // has changed there.
  bool begun() const { return begun_; }

private:
  void promote();
  void look();
  void finish(Status status);

  ServerQuery server_;
  Monotonic until_;
  Done done_;
  Timer next_;
  bool begun_ = false;
  int looks_ = 0;
};

} // namespace weir::cluster
