#include "analysis/commit_points.h"

#include <gtest/gtest.h>

#include <utility>

#include "parser/classify.h"

namespace weir::lb {
namespace {

TEST(CommitPointsTest, FollowFromTheKindsOfTheStatements) {
  using enum CommitPoints;
  for (const auto& [sql, expected] : {
           std::pair{"UPDATE t SET a = 1", AtEnd},
           {"SELECT f()", AtEnd},
           {"BEGIN; UPDATE t SET a = 1; COMMIT", AtEnd},
           {"REFRESH MATERIALIZED VIEW m", AtEnd},
           {"COMMIT PREPARED 'x'", AtEnd},
           {"ANALYZE t; DELETE FROM t", AtEnd},
           {"UPDATE t SET a = 1; COMMIT; SELECT 1", Midway},
           {"CALL p()", Midway},
           {"DO 'BEGIN COMMIT; END'", Midway},
           {"no such syntax", Midway},
           {"VACUUM t", NoRows},
           {"CREATE INDEX CONCURRENTLY ON t (a)", NoRows},
           {"REINDEX TABLE t", NoRows},
       })
    EXPECT_EQ(commit_points(parser::classify(sql)), expected) << sql;
}

TEST(CommitPointsTest, ExplicitLocksAreNotThoseOfAWrite) {
  EXPECT_TRUE(locks_tables_explicitly(parser::classify("LOCK t; DELETE FROM u")));
  EXPECT_TRUE(locks_tables_explicitly(parser::classify("INSERT INTO u SELECT FROM t FOR SHARE")));
  EXPECT_FALSE(locks_tables_explicitly(parser::classify("INSERT INTO u SELECT FROM t")));
}

} // namespace
} // namespace weir::lb
