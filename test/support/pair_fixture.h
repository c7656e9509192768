// Two members with their own etcd and no witness.
#pragma once

#include "test/support/vip_fixture.h"

namespace weir::test {

class PairTest : public VipFixture {
protected:
  // Locks a row through the VIP.
  Connection open_transaction() {
    Connection client(conninfo(vip_));
    client.must("BEGIN");
    client.must("UPDATE plain SET v = v WHERE id = 1");
    return client;
  }
  void expect_row_unlocked() {
    const auto begun = std::chrono::steady_clock::now();
    expect_soon(
        "the row is unlocked",
        [this] {
          return sql(0, "SELECT id FROM plain WHERE id = 1 FOR UPDATE SKIP LOCKED") == "1";
        },
        kLong);
    std::printf("the row was locked %.1f s longer\n",
                std::chrono::duration<double>(std::chrono::steady_clock::now() - begun).count());
  }
  int promoted() const {
    return (sql(1, "SELECT pg_is_in_recovery()") == "f" ? 1 : 0) +
           (sql(2, "SELECT pg_is_in_recovery()") == "f" ? 1 : 0);
  }
  void expect_logged(int id, const std::string& text) {
    expect_soon(
        text, [&] { return weir(id).logged(text); }, kLong);
  }
};

} // namespace weir::test
