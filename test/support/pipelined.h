// Several statements at once by the extended protocol, without waiting for answers between them.
#pragma once

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "test/support/connection.h"

namespace weir::test {

enum class Syncs { One, Each }; // behind all of them, or behind each

// PARTS are statements; "name=SQL" prepares, "name!" runs what was prepared so. All answers:
// values, or SQLSTATEs.
inline std::string run_pipelined(Connection& client, const std::vector<std::string>& parts,
                                 Syncs syncs) {
  PGconn* raw = client.raw();
  EXPECT_EQ(PQenterPipelineMode(raw), 1);
  std::size_t awaited = 0;
  for (const std::string& part : parts) {
    const std::size_t named = part.find('=');
    if (part.ends_with('!')) {
      EXPECT_EQ(PQsendQueryPrepared(raw, part.substr(0, part.size() - 1).c_str(), 0, nullptr,
                                    nullptr, nullptr, 0),
                1);
    } else if (named != std::string::npos && part.find(' ') > named) {
      EXPECT_EQ(PQsendPrepare(raw, part.substr(0, named).c_str(), part.substr(named + 1).c_str(), 0,
                              nullptr),
                1);
    } else {
      EXPECT_EQ(PQsendQueryParams(raw, part.c_str(), 0, nullptr, nullptr, nullptr, nullptr, 0), 1);
    }
    if (syncs == Syncs::One && &part != &parts.back()) continue;
    EXPECT_EQ(PQpipelineSync(raw), 1);
    ++awaited;
  }
  std::string all;
  while (awaited > 0 && PQstatus(raw) == CONNECTION_OK) {
    const ResultPtr result(PQgetResult(raw));
    if (result == nullptr || PQresultStatus(result.get()) == PGRES_PIPELINE_ABORTED) continue;
    if (PQresultStatus(result.get()) == PGRES_PIPELINE_SYNC) {
      --awaited;
      continue;
    }
    const Answer answer = to_answer(result.get());
    all += (answer.ok() ? answer.value() : answer.sqlstate) + ";";
  }
  EXPECT_EQ(PQexitPipelineMode(raw), 1) << client.error();
  return all;
}

} // namespace weir::test
