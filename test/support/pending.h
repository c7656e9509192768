// A statement that runs while the test goes on.
#pragma once

#include <gtest/gtest.h>

#include <string>

#include "test/support/connection.h"
#include "test/support/wait.h"

namespace weir::test {

class Pending {
public:
  Pending(Connection& client, const std::string& sql) : client_(client) {
    EXPECT_EQ(PQsendQuery(client.raw(), sql.c_str()), 1) << client.error();
  }
  bool running() const {
    return PQconsumeInput(client_.raw()) == 1 && PQisBusy(client_.raw()) == 1;
  }
  // Waits for the last result.
  Answer answer() const {
    Answer last;
    if (!expect_soon("the statement ends", [this] { return !running(); })) return last;
    while (const ResultPtr result{PQgetResult(client_.raw())}) last = to_answer(result.get());
    return last;
  }

private:
  Connection& client_;
};

} // namespace weir::test
