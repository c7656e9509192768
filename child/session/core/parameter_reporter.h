// The ParameterStatus values that the client knows. It gets a report only when one changes,
// whichever server connection its statement runs on.
#pragma once

#include "child/session/core/client_context.h"
#include "child/session/core/client_writer.h"

namespace weir::child {

class ParameterReporter {
public:
  ParameterReporter(const ClientContext& client, ClientWriter& output)
      : client_(client), output_(output) {}

  // `own`: the values that differ from those of the database and user. Appends the first reports.
  void on_login(ParameterList own, std::string& out);
  // ClientContext::standby_only has changed.
  void on_route_changed();
  // Empty if the parameter was never reported.
  std::string_view value(std::string_view name) const;
  // Records a server's report. True if the client must get it.
  bool update(const Backend& backend, std::string_view name, std::string_view value);
  // The same for a value that no server has reported.
  bool record(std::string_view name, std::string_view value);
  // Updates and sends one value, or all that the connection has reported.
  void report(const Backend& backend, std::string_view name, std::string_view value);
  void report_all(const Backend& backend);
  bool has_changed_in_transaction() const { return has_changed_; }
  void on_transaction_end() { has_changed_ = false; }

  // The connection was opened with the role and database defaults that the client knows.
  bool knows_defaults(const Backend& backend) const {
    return login_change_ == backend.login_change;
  }
  // Settings were rolled back without a server. The next connection reports the differences.
  void invalidate() { login_change_ = UINT64_MAX; }
  bool is_invalidated() const { return login_change_ == UINT64_MAX; }
  // Call before the shared values of the database and user change.
  void copy_shared_values();

  void save(SessionSnapshot& snapshot) const { snapshot.told = own_; }
  void restore(SessionSnapshot& snapshot) { own_ = std::move(snapshot.told); }

private:
  const ClientContext& client_;
  ClientWriter& output_;
  ParameterList own_;
  std::uint64_t login_change_ = 0; // see login_defaults.h
  bool has_changed_ = false;
};

} // namespace weir::child
