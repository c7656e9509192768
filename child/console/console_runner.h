// Runs the commands of the admin console: gathers what SHOW needs from all children, writes limits
// into the ledger.
#pragma once

#include <cstdint>
#include <functional>

#include "child/admin/console_command.h"
#include "child/admin/console_view.h"
#include "child/console/console.h"
#include "child/console/console_services.h"
#include "child/console/pooler_command.h"
#include "common/base/clock.h"
#include "common/base/io/event.h"
#include "common/base/result.h"

namespace weir::child {

// What a user may do on the console: admin_users all, stats_users SHOW.
enum class ConsoleAccess : std::uint8_t { None, Stats, Admin };

struct ConsoleUser {
  ConsoleAccess access = ConsoleAccess::None;
  std::string description; // the name and address, for the log
  std::string database;    // pgweir or pgbouncer

  bool is_administrator() const { return access == ConsoleAccess::Admin; }
};

class ConsoleRunner {
public:
  using Done = std::function<void(Result<LocalAnswer>)>;

  // `user` must outlive the runner.
  ConsoleRunner(const ConsoleServices& services, const ConsoleUser& user)
      : services_(services), user_(user) {}
  ~ConsoleRunner();
  ConsoleRunner(const ConsoleRunner&) = delete;
  ConsoleRunner& operator=(const ConsoleRunner&) = delete;

  // The columns that COMMAND answers with; none: a tag alone.
  std::vector<admin::Column> columns(const admin::ConsoleCommand& command) const;

  // One at a time. DONE is called once, perhaps before this returns, unless the runner is destroyed
  // or abandoned first.
  void run(const admin::ConsoleCommand& command, Done done);
  void cancel() { pooler_.cancel(); }
  PoolerCommand& pooler() { return pooler_; }
  void abandon();

private:
  bool is_exact() const;
  void show(admin::Census& census);
  admin::ConsoleView view(admin::Census& census);
  void ask_for_node();
  void try_to_set();
  ledger::Outcome set_limits();
  void finish(Result<LocalAnswer> answer);

  const ConsoleServices& services_;
  const ConsoleUser& user_;
  admin::ConsoleCommand command_;
  Done done_;
  PoolerCommand pooler_{services_, user_.description};
  Timer retry_{services_.runtime.loop(), [this] { try_to_set(); }};
  Monotonic give_up_at_{};
};

} // namespace weir::child
