// Turns the local server into a standby of a chosen primary, and waits until it streams.
#pragma once

#include "cli/rejoin/rebuild.h"

namespace weir::rejoin {

class StandbySetup {
public:
  StandbySetup(const Options& options, const LocalServer& server, Primary& primary);

  // Prints what convert() would do.
  Status print_plan();
  // Stops the server, and leaves it as a stopped standby. After a failure or a kill, the directory
  // holds a standby, or nothing that PostgreSQL can start.
  Status convert();
  // After convert() and the server's start.
  Status await_streaming();

private:
  void read_data();
  Plan make_plan() const;
  Status choose_names();
  Status replace_data(const Plan& plan);
  void configure(const fs::path& directory) const;
  void raise_limits() const;

  const Options& options_;
  const LocalServer& server_;
  Primary& primary_;
  Workspace workspace_;
  std::optional<LocalData> data_;
  std::string slot_;
  std::string name_;
};

} // namespace weir::rejoin
