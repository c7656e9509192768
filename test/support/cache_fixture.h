// A pgweir with the query cache on, and a schema of the test's own.
#pragma once

#include <gtest/gtest.h>

#include <memory>
#include <string>

#include "test/support/ini_fixture.h"
#include "test/support/pgweir.h"
#include "test/support/shown.h"

namespace weir::test {

class CacheFixture : public testing::Test {
protected:
  void SetUp() override {
    server_.must("DROP SCHEMA IF EXISTS qc, qc2 CASCADE; CREATE SCHEMA qc AUTHORIZATION app; "
                 "CREATE SCHEMA qc2 AUTHORIZATION app");
    direct_.must(
        "SET search_path = qc; CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)");
  }
  void TearDown() override {
    weir_.reset();
    server_.must("DROP SCHEMA qc, qc2 CASCADE");
  }

  // Without a limit on staleness, only an invalidation can remove a wrong result.
  void start(Settings more = {}, const std::string& sections = {}) {
    more.insert({{"memory_cache_enabled", "on"},
                 {"memqcache_max_staleness", "0"},
                 {"pool_mode", "transaction"},
                 {"causal_reads", "global"},
                 {"admin_users", "'postgres'"}});
    cluster_.wait_replayed();
    weir_ = std::make_unique<Pgweir>(cluster_, more, Pgweir::Unstarted{});
    weir_->add_file("pgweir.conf", read_file(weir_->config_file()) + sections);
    weir_->start();
  }
  Connection connect(const std::string& user = "app") const {
    return Connection(weir_->conninfo(user) + " options='-c search_path=qc'");
  }
  long counter(const std::string& column) const {
    return std::stol(shown(*weir_, 0, column, "SHOW POOL_CACHE"));
  }

  template <typename Read> bool is_hit(Read read) const {
    const long before = counter("num_cache_hits");
    read();
    return counter("num_cache_hits") > before;
  }
  bool is_hit(Connection& client, const std::string& sql) const {
    return is_hit([&] { client.must(sql); });
  }
  // Repeats the read until the cache answers it. Returns its value.
  std::string cached(Connection& client, const std::string& sql) const {
    std::string value;
    expect_soon("a hit for " + sql, [&] { return is_hit([&] { value = client.value(sql); }); });
    return value;
  }
  // What SHOW ROUTE says about the cache, once the statement's names are known.
  std::string verdict(Connection& client, const std::string& sql) const {
    // Without a check user, only a statement that runs is looked up.
    Connection runner = connect();
    if (std::getenv("PGWEIR_TEST_HOST_ENTRY") != nullptr) {
      runner.exec("BEGIN; " + sql);
      runner.must("ROLLBACK");
    }
    std::string facts;
    expect_soon("a lookup for " + sql, [&] {
      facts = client.exec("SHOW ROUTE $q$" + sql + "$q$").rows.at(0).back().value_or("");
      return !contains(facts, "still being looked up");
    });
    return facts.substr(std::min(facts.find("query cache: "), facts.size()));
  }

  const Cluster& cluster_ = Cluster::shared();
  Connection server_{cluster_.conninfo(0, "postgres")};
  Connection direct_{cluster_.conninfo(0)};
  std::unique_ptr<Pgweir> weir_;
};

} // namespace weir::test
