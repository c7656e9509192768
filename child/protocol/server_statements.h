// The prepared statements that exist on one server connection.
#pragma once

#include <cstdint>
#include <vector>

#include "child/protocol/reported_parameters.h"
#include "child/protocol/result_shape.h"

namespace weir::child {

struct ServerStatements {
  // Prepared statements that exist here, by name, with the generation of the session's statement.
  NameMap<std::uint64_t> prepared;
  NameMap<ResultShape> shapes; // of those that have been described
  // Shared statements that exist here, by number.
  struct SharedStatement {
    std::uint64_t used = 0;    // when last, in uses
    std::uint64_t catalog = 0; // the catalogue's epoch when the server was told to prepare it
    ResultShape shape = 0;
  };
  boost::unordered_flat_map<std::uint64_t, SharedStatement> shared;
  std::uint64_t shared_uses = 0;
  // ... and those that the server may have, but that are of no use: closed before it is next given
  // one.
  std::vector<std::uint64_t> unusable;
  // The shared statement must exist here.
  void note_use(std::uint64_t number) { shared.find(number)->second.used = ++shared_uses; }
  void forget_own(const std::string& name) {
    prepared.erase(name);
    shapes.erase(name);
  }
  void forget_statements() {
    shapes.clear();
    prepared.clear();
    shared.clear();
    unusable.clear();
  }
};

} // namespace weir::child
