// Which custom parameters a session certainly still has, after a pin has given way. Its code may
// have set any, but a probe reads only those whose names pgweir knows. A statement that reads
// another one gets an error, because NULL could be a wrong result (rule 45).
#pragma once

#include <optional>
#include <span>
#include <string>
#include <vector>

#include "child/routing/route_plan.h"
#include "child/state/session_snapshot.h"
#include "common/base/error.h"

namespace weir::child {

class SavedSettings {
public:
  bool has_all() const { return !names_; }
  // A pin has given way, and the probe has read these parameters.
  void keep_only(std::span<const SessionState::Found> found);
  // RESET ALL and DISCARD ALL make every value known again.
  void on_completed(const parser::Statement& statement);
  // Requires !has_all(). `own`: the names that the session has visibly set. `has_local`: its
  // transaction has used SET LOCAL, which a read with a computed name is then taken to mean.
  std::optional<Error> check(const Batch& batch, const RoutePlan& plan, parser::SettingBits own,
                             bool has_local) const;

  void save(SessionSnapshot& snapshot) const;
  void restore(const SessionSnapshot& snapshot);

private:
  std::optional<std::vector<std::string>> names_;
};

} // namespace weir::child
