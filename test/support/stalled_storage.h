// While this object lives, a primary answers queries but writes no WAL, as with a hanging disk.
#pragma once

#include <csignal>
#include <string>

#include "test/support/connection.h"
#include "test/support/wait.h"

namespace weir::test {

// A process holds the lock for writing WAL during its commit_delay, and is stopped there. A second
// one waits for that lock.
class StalledStorage {
public:
  // For a superuser.
  explicit StalledStorage(const std::string& conninfo)
      : admin_(conninfo), holder_(conninfo), waiter_(conninfo), pid_(PQbackendPID(holder_.raw())) {
    admin_.must("ALTER SYSTEM SET fsync = on"); // commit_delay needs it
    admin_.must("SELECT pg_reload_conf()");
    holder_.must("SET commit_delay = 100000; SET commit_siblings = 0");
    for (Connection* session : {&holder_, &waiter_}) {
      session->must("SET synchronous_commit = local; SET application_name = 'stalled'");
      expect_soon("the reload", [&] { return session->value("SHOW fsync") == "on"; });
      PQsendQuery(session->raw(), "DO $$BEGIN LOOP PERFORM pg_logical_emit_message(true, '', ''); "
                                  "COMMIT; END LOOP; END$$");
    }
    expect_soon("the holder is stopped in its delay", [this] { return stop_holder(); });
  }
  ~StalledStorage() {
    ::kill(pid_, SIGCONT);
    admin_.exec("SELECT pg_cancel_backend(pid) FROM pg_stat_activity "
                "WHERE application_name = 'stalled'");
  }
  StalledStorage(const StalledStorage&) = delete;
  StalledStorage& operator=(const StalledStorage&) = delete;

private:
  bool holder_blocks_waiter() {
    return admin_.value("SELECT bool_and(CASE WHEN pid = " + std::to_string(pid_) +
                        " THEN coalesce(wait_event, 'CommitDelay') = 'CommitDelay' ELSE "
                        "coalesce(lower(wait_event) = 'walwrite', false) END) "
                        "FROM pg_stat_activity WHERE application_name = 'stalled'") == "t";
  }
  bool stop_holder() {
    if (!holder_blocks_waiter()) return false;
    ::kill(pid_, SIGSTOP);
    if (!wait_until([this] { return !holder_blocks_waiter(); }, std::chrono::milliseconds(300)))
      return true;
    ::kill(pid_, SIGCONT);
    return false;
  }

  Connection admin_;
  Connection holder_;
  Connection waiter_;
  const int pid_;
};

} // namespace weir::test
