// One client that holds the session-level advisory lock 1, and another whose transaction waits
// for it.
#pragma once

#include <future>
#include <string>

#include "test/support/connection.h"
#include "test/support/wait.h"

namespace weir::test {

struct LockWait {
  // Returns when the server at `primary` shows the waiter.
  LockWait(const std::string& of_holder, const std::string& of_waiter, const std::string& primary)
      : holder(of_holder) {
    holder.must("SELECT pg_advisory_lock(1)");
    waiter = std::async(std::launch::async, [of_waiter] {
      return Connection(of_waiter).exec(
          "BEGIN; SELECT pg_advisory_xact_lock(1), txid_current(); END");
    });
    Connection server(primary);
    expect_soon("the other client waits", [&] {
      return server.value("SELECT count(*) FROM pg_locks WHERE NOT granted") == "1";
    });
  }

  std::future<Answer> waiter; // destroyed after the holder, because that waits for the answer
  Connection holder;
};

} // namespace weir::test
