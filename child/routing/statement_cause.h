// Why one statement ran on the primary, or pinned its session, for SHOW STATEMENTS and SHOW ADVICE.
// Routing decides for a whole batch or transaction, so its reason may belong to another statement.
#pragma once

#include <memory>
#include <optional>

#include "child/routing/resolver.h"
#include "common/admin/pins.h"
#include "common/shmem/counters/statement_table.h"
#include "lb/target.h"

namespace weir::child {

// Follows the statements that one session sends to the primary. Pure.
class PrimaryReasons {
public:
  // `several`: the batch has more than one statement that does work.
  void on_batch(const lb::Target& target, lb::Reason reported, bool several);
  // `own`: why the statement would need the primary in a fresh session.
  lb::Reason of_statement(std::optional<lb::Reason> own);

private:
  lb::Reason batch_ = lb::Reason::InTransaction;
  lb::Reason transaction_ = lb::Reason::InTransaction; // why its reads are on the primary
};

// For Resolution::own_reason. `target` is the statement's in a fresh session.
std::optional<lb::Reason> own_reason(const parser::StatementFacts& facts, const lb::Target& target);
// The first object that has the statement's own reason. Null if the reason is not about an object.
std::shared_ptr<const shmem::Obstacle> find_obstacle(const Resolver& resolver, ContextId context,
                                                     const lb::Policy& policy,
                                                     const Resolution& text);

// False if the statement certainly pins no session.
bool may_pin(const Resolution& text);
// 0 if the statement cannot have caused the pin; otherwise higher the likelier it is.
int pin_likelihood(const Resolution& text, admin::Pin pin);
// The first object in `facts` whose code may change the session.
shmem::Obstacle find_pinning_code(const Resolver& resolver, ContextId context,
                                  const lb::Policy& policy, const parser::StatementFacts& facts);

} // namespace weir::child
