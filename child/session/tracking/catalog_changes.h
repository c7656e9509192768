// Collects what a session may have changed in the catalog, roles and privileges, and invalidates
// the caches that other sessions rely on.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "child/session/core/client_context.h"
#include "child/state/login_defaults.h"

namespace weir::child {

class CatalogChanges {
public:
  explicit CatalogChanges(const ClientContext& client) : client_(client) {}

  bool may_have_changed_catalog() const { return changed_ || suspected_; }
  bool empty() const { return !may_have_changed_catalog() && login_change_ == LoginChange::None; }

  // DDL on these objects, or on any if there is no list.
  void add(const std::optional<std::vector<std::string>>& objects);
  // User-defined code that may run DDL in the current transaction.
  void add_suspect_code() { suspected_ = true; }
  void on_command_tag(std::string_view tag);
  // That database may have been dropped or renamed, so its name can get another catalog.
  void on_database_changed(std::string_view name) const;

  // Call before the client sees the end of a transaction. `unknown_code`: it called a function that
  // is still being looked up.
  void publish(bool unknown_code);
  // A transaction has committed, but the next has begun or may begin in the same request. The list
  // includes the later DDL of that request, so it stays.
  void on_early_commit() const {
    if (changed_) invalidate_facts(login_change_);
  }
  void on_transaction_end() {
    if (std::exchange(suspected_, false)) recheck_catalog();
  }
  // For code that may have run DDL in a transaction that is already over.
  void recheck_catalog() const;

private:
  void invalidate_facts(LoginChange change) const;

  const ClientContext& client_;
  std::vector<std::string> objects_;
  LoginChange login_change_ = LoginChange::None;
  bool changed_ = false;
  bool changed_anything_ = false; // not only objects_
  bool suspected_ = false;
};

} // namespace weir::child
