// A limit that is not reached changes nothing (rule 61).
#include <gtest/gtest.h>

#include "test/support/pgweir.h"

namespace weir::test {
namespace {

TEST(GenerousLimitsTest, a_probe_after_the_reply_is_no_query_of_the_client) {
  const Cluster cluster;
  for (const char* limit : {"query_timeout", "transaction_timeout"}) {
    // With query_wait_notify, the child checks the client's times every second.
    const Pgweir weir(cluster, {{limit, "30"}, {"query_wait_notify", "1"}});
    Connection client(weir.conninfo());
    Connection locker(cluster.conninfo(0, "postgres"));
    locker.must("BEGIN; LOCK pg_catalog.pg_cursors");
    client.must("DO $$BEGIN PERFORM set_config('audit.last', 'kept', false); END$$");
    Connection observer(cluster.conninfo(0, "postgres"));
    expect_soon("the probe has waited through two checks", [&] {
      return observer.value("SELECT count(*) FROM pg_locks WHERE NOT granted AND "
                            "waitstart < now() - interval '2.5 s'") == "1";
    });
    locker.must("COMMIT");
    EXPECT_EQ(client.value("SHOW audit.last"), "kept") << limit;
  }
}

} // namespace
} // namespace weir::test
