// What the catalog says about the statements of one batch.
// A plan points into the resolver's cache, which any session may empty. It is therefore a local
// variable of one pass through the session's loop, and no component stores it.
#pragma once

#include "child/protocol/batch.h"
#include "child/routing/resolver.h"
#include <boost/container/small_vector.hpp>

namespace weir::child {

struct RoutePlan {
  // One distinct query string.
  struct Entry {
    const Resolution* text = nullptr;
    // Set if the string is an EXECUTE of a known statement.
    const Resolution* executed = nullptr;
    const PreparedStatement* prepared = nullptr;
  };
  static constexpr std::size_t kInline = 32;

  // Which steps the batch takes. Each value has those of the one before it, and more.
  enum class Path : std::uint8_t {
    LoneRead, // a plain read outside a transaction; it has no entry
    Routine,  // see RoutineRoute; the effects of its one entry are tracked
    General,  // it is also routed, its connection is set up, and its names are mapped
  };

  Path path = Path::General;
  boost::container::small_vector<Entry, kInline> entries;
  std::uint64_t opening = 0;   // for WritePredictor; 0 unless it starts a balanced transaction
  bool shows_prepared = false; // it reads pg_prepared_statements on a shared connection

  bool is_general() const { return path == Path::General; }
  template <typename Test> bool any(Test test) const {
    return std::ranges::any_of(std::span(entries.data(), entries.size()), test);
  }
  // Includes the statements that EXECUTE runs.
  template <typename Test> bool any_text(Test test) const {
    return any([&](const Entry& one) {
      return test(*one.text) || (one.executed != nullptr && test(*one.executed));
    });
  }
  template <typename Test> bool any_statement(Test test) const {
    return any([&](const Entry& one) {
      return std::ranges::any_of(one.text->facts->facts.statements, test);
    });
  }
  template <typename... Changes> bool changes(Changes... changes) const {
    const auto matches = [=](auto& effect) { return is_one_of(effect.change, changes...); };
    return any(
        [&](const Entry& one) { return std::ranges::any_of(one.text->effects.named, matches); });
  }
};

// For a batch that runs without a plan. A temporary would clear its inline entries for each read.
inline const RoutePlan kNoPlan;

} // namespace weir::child
