// Six clients on a pool of two select tenants and use prepared statements, while column types
// change through pgweir and on the server. Each gets the replies of its twin, which has a direct
// connection. WEIR_STATE_SEED and WEIR_STATE_SECONDS run another sequence, or a longer one.
#include <gtest/gtest.h>

#include <array>
#include <cstdlib>
#include <iostream>
#include <random>

#include "test/support/raw_client.h"
#include "test/support/tenant_fixture.h"

namespace weir::test {
namespace {

class TenantsRandomTest : public TenantFixture, public testing::WithParamInterface<const char*> {
protected:
  struct Twins {
    RawClient direct;
    RawClient pooled;
    std::string price; // as the column's type showed it when the statements were prepared
  };

  static unsigned long variable(const char* name) {
    const char* value = std::getenv(name);
    return value != nullptr ? std::stoul(value) : 0;
  }
  static std::string run(const std::string& name, const Row& values = {}) {
    return msg::bind("", name, values) + msg::execute("");
  }
  std::size_t pick(std::size_t count) { return random_() % count; }

  void ask(Twins& twins, const std::string& request) const {
    const std::string expected = outline(twins.direct.ask(request));
    const std::string got = outline(twins.pooled.ask(request));
    // The cache may keep a row for a moment after DDL on the server, in the type that the client
    // knows.
    const bool is_older_row = std::string_view(GetParam()) == "on" && expected == "E:0A000 Z:I" &&
                              got == "2 D:" + twins.price + " C:SELECT 1 Z:I";
    EXPECT_TRUE(got == expected || is_older_row)
        << got << " instead of " << expected << " for " << testing::PrintToString(request);
  }

  void reconnect(Twins& twins) {
    twins = {RawClient(cluster_.port(0)), RawClient(weir_->port()),
             direct_.value("SELECT price FROM item")};
    twins.direct.login("app", "app", {{"search_path", "qc"}, {"timezone", "UTC"}});
    twins.pooled.login("app", "app", {{"search_path", "qc"}, {"timezone", "UTC"}});
    ask(twins, msg::parse("tenants", kReadTenants) +
                   msg::parse("price", "SELECT price FROM item WHERE id = $1") +
                   msg::describe('S', "price") +
                   msg::parse("store", "UPDATE event SET at = $1 RETURNING at::text") +
                   msg::sync());
  }

  void change_type(Twins& twins) {
    static constexpr std::array kChanges = {
        "item ALTER price TYPE int", "item ALTER price TYPE numeric(9, 2)",
        "event ALTER at TYPE timestamp", "event ALTER at TYPE timestamptz"};
    RawClient& client = pick(2) == 0 ? twins.direct : twins.pooled;
    EXPECT_EQ(outline(client.ask(msg::query(std::string("ALTER TABLE ") + kChanges.at(pick(4))))),
              "C:ALTER TABLE Z:I");
    // causal_reads = global does not cover a direct change, so a standby could have the old type.
    if (&client == &twins.direct) cluster_.wait_replayed();
  }

  void step(Twins& twins) {
    const std::string tenant = std::to_string(1 + pick(3));
    const std::vector<TenantSetter> setters = tenant_setters(tenant);
    const TenantSetter& setter = setters[pick(setters.size())];
    switch (pick(16)) {
    case 0: return reconnect(twins);
    case 1: return change_type(twins);
    case 2:
    case 3: return ask(twins, msg::parse("", setter.sql) + run("", setter.values) + msg::sync());
    case 4:
      ask(twins, msg::query("BEGIN"));
      ask(twins, msg::query("SELECT enter(" + tenant + ")"));
      ask(twins, run("tenants") + msg::sync());
      return ask(twins, msg::query("COMMIT"));
    case 5:
      return ask(twins, msg::parse("", "SELECT set_config('app.tenant', $1, true)") +
                            run("", {tenant}) + run("price", {"1"}) + run("tenants") + msg::sync());
    case 6:
    case 7: return ask(twins, run("store", {"2024-01-01 12:00+05"}) + msg::sync());
    case 8:
    case 9:
    case 10: return ask(twins, run("price", {"1"}) + msg::sync());
    case 11:
    case 12: return ask(twins, run("tenants") + msg::sync());
    default: return ask(twins, msg::query(kReadTenants));
    }
  }

  std::mt19937_64 random_{variable("WEIR_STATE_SEED")};
};

TEST_P(TenantsRandomTest, each_client_gets_the_replies_of_a_direct_connection) {
  direct_.must("CREATE TABLE item AS SELECT 1 AS id, 100 AS price; "
               "CREATE TABLE event AS SELECT localtimestamp AS at");
  start_pool({{"memory_cache_enabled", GetParam()},
              {"default_pool_size", "2"},
              {"num_init_children", "2"},
              {"log_per_node_statement", "off"},
              {"session_safe_function_list", "'enter'"}});
  std::array<Twins, 6> clients;
  for (Twins& twins : clients) reconnect(twins);
  const auto end =
      std::chrono::steady_clock::now() + std::chrono::seconds(variable("WEIR_STATE_SECONDS"));
  int steps = 0;
  for (; !HasFailure() && (steps < 600 || std::chrono::steady_clock::now() < end); ++steps)
    step(clients.at(pick(clients.size())));
  EXPECT_FALSE(weir_->logged("stays pinned"));
  std::cout << steps << " steps, " << counter("num_cache_hits") << " cache hits\n";
}

INSTANTIATE_TEST_SUITE_P(Cache, TenantsRandomTest, testing::Values("off", "on"),
                         [](const auto& mode) { return std::string(mode.param); });

} // namespace
} // namespace weir::test
