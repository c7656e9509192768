// What a query string asks of a session, worked out once for each Resolution. Pure.
#pragma once

#include <cstdint>

namespace weir::child {

struct Resolution;

// All but General are routine: one statement, with known names, that leaves nothing on its
// connection beyond its transaction and needs nothing there before it runs.
enum class Action : std::uint8_t {
  Read,    // it has Resolution::plain
  Write,   // also a SELECT that locks rows or calls nextval()
  Control, // SET LOCAL, SAVEPOINT, RELEASE, COMMIT or ROLLBACK
  General,
};

// Reads `facts`, `resolved`, `effects`, `prepared` and `plain`.
Action action_of(const Resolution& text);

} // namespace weir::child
