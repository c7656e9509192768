// A pgweir with a client and a console, for the statistics of statements.
#pragma once

#include <gtest/gtest.h>

#include <map>
#include <memory>

#include "test/support/pgweir.h"

namespace weir::test {

using StatsRow = std::map<std::string, std::string>;

class StatementStatsTest : public testing::Test {
protected:
  const std::string kRead = "SELECT v FROM plain WHERE id = 1";
  const std::string kReadText = "SELECT v FROM plain WHERE id = $1";

  void start(Settings more = {}) {
    more.insert({{"pool_mode", "transaction"}, {"admin_users", "'postgres'"}});
    weir_ = std::make_unique<Pgweir>(cluster_, more);
    console_ = std::make_unique<Connection>(weir_->conninfo("postgres", "pgweir"));
    client_ = std::make_unique<Connection>(weir_->conninfo());
    client_->must("INSERT INTO written(v) VALUES ('warm') RETURNING id");
    ASSERT_TRUE(weir_->reaches_standby(*client_, kRead));
    console_->must("RESET STATEMENTS");
  }
  std::vector<StatsRow> show(const std::string& what) {
    const Answer answer = console_->exec("SHOW " + what);
    EXPECT_TRUE(answer.ok()) << answer.text();
    std::vector<StatsRow> rows;
    for (const Row& values : answer.rows) {
      StatsRow& row = rows.emplace_back();
      for (std::size_t i = 0; i < values.size(); ++i)
        row[answer.columns[i]] = values[i].value_or("");
    }
    return rows;
  }
  // The last row whose statement has this part. Empty if there is none.
  StatsRow row_with(const std::string& part, const std::string& what = "STATEMENTS") {
    StatsRow found;
    for (StatsRow& row : show(what)) {
      if (row["statement"].find(part) != std::string::npos) found = row;
    }
    return found;
  }
  // Runs the statement until its objects are known, and returns the advice for one more call.
  StatsRow advice_for(const std::string& sql) {
    StatsRow advice;
    expect_soon("the lookup of " + sql, [&] {
      console_->must("RESET STATEMENTS");
      client_->must(sql);
      const std::vector<StatsRow> rows = show("ADVICE");
      advice = rows.empty() ? StatsRow{} : rows.front();
      return advice["reason"] != "CatalogPending" && !advice["reason"].starts_with("Unverified");
    });
    return advice;
  }
  static bool has(const std::string& text, const std::string& part) {
    return text.find(part) != std::string::npos;
  }
  static void wait_for_lock_waiter(Connection& holder, int lock) {
    expect_soon("a waiter", [&] {
      return holder.value("SELECT count(*) FROM pg_locks WHERE NOT granted AND objid = " +
                          std::to_string(lock)) == "1";
    });
  }

  const Cluster& cluster_ = Cluster::shared();
  std::unique_ptr<Pgweir> weir_;
  std::unique_ptr<Connection> console_;
  std::unique_ptr<Connection> client_;
};

} // namespace weir::test
