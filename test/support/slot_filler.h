// Holds a server's free connection slots until it is destroyed or released.
#pragma once

#include <list>
#include <string>
#include <utility>

#include "test/support/connection.h"

namespace weir::test {

class SlotFiller {
public:
  explicit SlotFiller(std::string conninfo) : conninfo_(std::move(conninfo)) {}

  // Connects until the server refuses. Call it again while waiting for the effect: a short-lived
  // connection, such as a health check, may have held the last slot.
  void fill() {
    while (held_.emplace_back(conninfo_).ok()) {
    }
    held_.pop_back();
  }
  void release() { held_.clear(); }

private:
  std::string conninfo_;
  std::list<Connection> held_;
};

} // namespace weir::test
