// A client that works directly on the primary, and does the same in both databases. Beside a
// session through pgweir it must get the answers, and wait for the locks, that it does beside a
// direct session.
#pragma once

#include <string>

#include "test/compare/outside_script.h"
#include "test/compare/world.h"

namespace weir::compare {

class Outsider {
public:
  // The answers beside pgweir's session and beside the direct one. A statement that waits for a
  // lock is `stuck`.
  struct Outcome {
    Heard one;
    Heard other;
  };

  explicit Outsider(const World& world);

  // Runs a Commit, AsyncCommit or Queue. Not while waits().
  Outcome run(const Move& move);
  bool waits() const { return one_.busy || other_.busy; }
  // What has become of the waiting statement after a step of the session.
  Outcome look();
  // The same after the session has ended.
  Outcome finish();

private:
  struct Side {
    explicit Side(const std::string& conninfo) : speaker(conninfo) {}
    Speaker speaker;
    bool busy = false;
  };
  enum class Until { Answered, AnsweredOrBlocked };

  static void start(Side& side, const Move& move, const char* lock_timeout);
  Heard await(Side& side, Until until);

  Side one_;
  Side other_;
  test::Connection observer_;
};

// The statement waits for a lock, or has timed out.
bool had_to_wait(const Heard& heard);

// What differs between the two sides; "" if nothing does.
std::string difference(const Outsider::Outcome& outcome, bool shape_only);

} // namespace weir::compare
