// A standby whose own settings would change a result gets no reads.
#include <gtest/gtest.h>

#include <fstream>

#include "test/support/login_fixture.h"
#include "test/support/provoked_events.h"

namespace weir::test {
namespace {

constexpr const char* kRead = "SELECT v FROM public.plain WHERE id = 1";

struct ServerDefaultsTest : LoginFixture {
  ServerDefaultsTest() { provoke("@login_change"); }

  void configure(int node, const std::string& line) const {
    std::ofstream(cluster.socket_folder() + "/n" + std::to_string(node) + "/postgresql.auto.conf",
                  std::ios::app)
        << line << '\n';
    Connection server(cluster.conninfo(node, "postgres"));
    const std::string before = server.value("SELECT pg_conf_load_time(), pg_reload_conf()");
    expect_soon("the reload", [&] { return server.value("SELECT pg_conf_load_time()") != before; });
  }
  void expect_warning(const std::string& names) const {
    Connection console(weir->conninfo("postgres", "pgweir"));
    expect_soon("a warning of " + names, [&] {
      return mentions(console.exec("SHOW WARNINGS").text(), "primary's: " + names);
    });
  }
  void expect_only_primary(Connection& client) const {
    expect_soon("a read on the primary", [&] { return weir->node_of(client, kRead) == 0; });
    for (int i = 0; i < 20; ++i) EXPECT_EQ(weir->node_of(client, kRead), 0);
  }

  // All reads would run on node 1.
  const Settings one_standby{
      {"backend_weight0", "0"}, {"backend_weight2", "0"}, {"admin_users", "postgres"}};
};

TEST_F(ServerDefaultsTest, a_reload_on_either_side_ends_the_reads_until_both_agree) {
  admin.must("GRANT SELECT ON pg_file_settings TO weir_check; "
             "GRANT EXECUTE ON FUNCTION pg_show_all_file_settings() TO weir_check");
  start(one_standby);
  Connection client(weir->conninfo());
  ASSERT_TRUE(weir->reaches_standby(client, kRead));
  const std::string lines = "array_nulls = off\napp.region = 'eu'";
  configure(1, lines);
  expect_warning("array_nulls, app.region");
  expect_only_primary(client);

  for (const int node : {0, 2}) configure(node, lines);
  EXPECT_TRUE(weir->reaches_standby(client, kRead));
  configure(0, "app.region = 'us'");
  expect_warning("app.region");
  expect_only_primary(client);
}

// Its connection to the primary would otherwise keep the old value.
TEST_F(ServerDefaultsTest, a_setting_of_the_check_role_is_no_difference) {
  start(one_standby);
  Connection client(weir->conninfo());
  ASSERT_TRUE(weir->reaches_standby(client, kRead));
  const std::string changed_at = admin.value("SELECT now()");
  admin.must("ALTER ROLE weir_check SET timezone = 'Asia/Tokyo'");
  expect_soon("a new check connection", [&] {
    return admin.value("SELECT count(*) > 0 FROM pg_stat_activity WHERE usename = 'weir_check' "
                       "AND query LIKE '%pg_conf_load_time%' AND backend_start > '" +
                       changed_at + "'") == "t";
  });
  EXPECT_TRUE(weir->reaches_standby(client, kRead));
}

TEST_F(ServerDefaultsTest, without_a_check_user_a_new_connection_is_compared) {
  configure(0, "timezone = 'Asia/Tokyo'");
  Settings settings = one_standby;
  settings.insert({{"sr_check_user", "''"}, {"health_check_user", "''"}});
  start(settings);
  Connection client(weir->conninfo());
  const std::string read = "SELECT 'epoch'::timestamptz::text FROM public.plain WHERE id = 1";
  expect_soon("the comparison", [&] {
    EXPECT_EQ(client.value(read), "1970-01-01 09:00:00+09");
    return weir->logged("differ from the primary's");
  });
  configure(1, "timezone = 'Asia/Tokyo'");
  EXPECT_TRUE(weir->reaches_standby(client, read));
}

TEST_F(ServerDefaultsTest, a_startup_date_style_has_the_order_of_a_direct_connection) {
  admin.must("ALTER DATABASE app SET DateStyle = 'SQL, DMY'");
  cluster.wait_replayed();
  start({{"num_init_children", "1"}});
  const std::string read = "SELECT '01/02/2020'::date::text";
  for (const std::string value : {"ISO", "DMY", "ISO,DMY", "ISO"}) {
    const std::string options = " options=-cDateStyle=" + value;
    Connection direct(cluster.conninfo(0) + options);
    Connection client(weir->conninfo() + options);
    EXPECT_EQ(client.parameter("DateStyle"), direct.parameter("DateStyle")) << value;
    EXPECT_EQ(client.value(read), direct.value(read)) << value;
    client.must("RESET DateStyle");
    EXPECT_EQ(client.value(read), direct.value(read)) << value;
  }
  EXPECT_EQ(Connection(weir->conninfo()).value(read), "01/02/2020");
  EXPECT_TRUE(mentions(login(weir->conninfo() + " options=-cDateStyle=odd"), "invalid value"));
}

} // namespace
} // namespace weir::test
