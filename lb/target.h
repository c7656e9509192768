// Where an exchange goes, with a named reason that every log line, SHOW and test speaks.
#pragma once

#include <cstdint>

#include "analysis/reason.h"
#include "common/base/enum_text.h"

namespace weir::lb {

// Primary: the primary and nothing else. AnyReadable: may be balanced over the readable nodes by
// weight (the primary with its own weight included). SameNode: where the open transaction block
// already is. Node: the one a hint names. Local: answered by pgweir (SHOW POOL_NODES).
enum class Scope : std::uint8_t { Primary, AnyReadable, SameNode, Node, Local };
BOOST_DESCRIBE_ENUM(Scope, Primary, AnyReadable, SameNode, Node, Local)

struct Target {
  Scope scope = Scope::Primary;
  Reason reason = Reason::Unparsable;
  int node = -1; // with Scope::Node
  // With AnyReadable: standbys alone are drawn from; without any the primary serves (hint standby).
  bool prefer_standby = false;
  // With AnyReadable and Node: on a standby it runs outside of any block, while one is open on the
  // primary. If no standby serves it is the block's own statement.
  bool aside = false;
  // With a general reason (MultiStatement, BlockMoves) the particular one behind it; else equal to
  // `reason`.
  Reason cause = reason;
  // It runs in a READ ONLY transaction that may keep cursors and its timestamp on a standby.
  bool read_only = false;
  bool repeatable = false; // that transaction is REPEATABLE READ
  // On the primary it would need a probe or pin the session. On a standby it leaves only settings.
  bool stands_in = false;
};

// With route = primary, of what could have run on a standby.
constexpr Target primary_route_target() {
  return {Scope::Primary, Reason::PrimaryRoute};
}
// With route = standby, of every statement.
constexpr Target standby_route_target(Scope scope = Scope::AnyReadable) {
  return {.scope = scope, .reason = Reason::StandbyRoute, .prefer_standby = true};
}

} // namespace weir::lb
