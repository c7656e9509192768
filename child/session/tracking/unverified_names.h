// The objects that a session's statements have used, and whose effects the catalog has not shown
// yet. A name is "running" while its exchange is in progress, and "finished" after that.
#pragma once

#include <span>
#include <utility>
#include <vector>

#include "child/session/core/client_context.h"
#include "child/session/core/parse_context.h"
#include "lb/session_routing.h"

namespace weir::child {

// The assumed effects of an object that the catalog does not have.
parser::CodeEffects absent_code(const lb::Unverified& use);

class UnverifiedNames {
public:
  struct Unanswered {
    std::vector<lb::Missing> to_look_up; // on the session's own connection
    std::vector<std::pair<lb::Unverified, parser::CodeEffects>>
        given_up; // and their assumed effects
  };

  UnverifiedNames(const ClientContext& client, const ParseContext& parsing)
      : client_(client), parsing_(parsing) {}

  bool empty() const { return finished_.empty() && running_.empty(); }
  bool has_finished() const { return !finished_.empty(); }
  const std::vector<lb::Unverified>& finished() const { return finished_; }
  bool has_running() const { return !running_.empty(); }
  // One of the names may be a user-defined function.
  bool has_unknown_function() const;
  void describe(lb::SessionRouting& session) const;

  // Both return false if the list is full, so that some names are not tracked.
  [[nodiscard]] bool add_running(std::span<const lb::Unverified> uses);
  [[nodiscard]] bool finish_running();
  void drop_running() { running_.clear(); }
  void clear() {
    finished_.clear();
    running_.clear();
  }
  // Calls `is_settled(use, finished)` for each name.
  template <typename Predicate> void remove_if(Predicate is_settled) {
    std::erase_if(finished_, [&](const lb::Unverified& use) { return is_settled(use, true); });
    std::erase_if(running_, [&](const lb::Unverified& use) { return is_settled(use, false); });
  }

  // The catalog lacks the object, but may have been read before it was created. Returns true if
  // another lookup is under way.
  bool look_up_again(const lb::Unverified& use) const;
  // The finished names that no service connection will look up. Removes those that are given up.
  Unanswered take_unanswered();
  // In session pooling, a name that nothing looks up keeps reads off the standbys and the cache,
  // and a function closes the connection when its client leaves. True if that is a reason to look
  // up missing() on the session's own connection.
  bool needs_own_lookup() const;
  std::vector<lb::Missing> missing() const;

  // These count the lookups on the session's own connection, which stop after a few.
  void on_lookup_done() { ++lookups_; }
  void on_lookup_failed();
  void reset_lookups() {
    lookups_ = 0;
    retry_at_ = {};
  }

private:
  static constexpr std::uint8_t kMaxLookups = 3;
  bool may_look_up() const;
  lb::Verified verify(const lb::Unverified& use, std::vector<lb::Missing>& missing) const;

  const ClientContext& client_;
  const ParseContext& parsing_;
  std::vector<lb::Unverified> finished_;
  std::vector<lb::Unverified> running_;
  Monotonic retry_at_{}; // after a failed lookup in session pooling
  std::uint8_t lookups_ = 0;
};

} // namespace weir::child
