// An object that a statement cannot reach does not affect its route.
#include <gtest/gtest.h>

#include "test/support/node_fixture.h"

namespace weir::test {
namespace {

class ExtensionsTest : public NodeFixture {
protected:
  void expect_routes(const std::string& schema, const std::vector<std::string>& balanced,
                     const std::vector<std::string>& on_primary) {
    sql(0, schema);
    cluster_.wait_replayed();
    start({{"pool_mode", "transaction"}});
    Connection client(weir_->conninfo("postgres"));
    for (const std::string& read : balanced) {
      EXPECT_TRUE(weir_->reaches_standby(client, read)) << read;
      EXPECT_EQ(client.value(read), sql(0, read));
    }
    for (const std::string& read : on_primary) {
      Answer route;
      expect_soon(read, [&] {
        route = client.exec("SHOW ROUTE $$" + read + "$$");
        return route.text().find("not known yet") == std::string::npos;
      });
      EXPECT_EQ(route.value(), "primary") << read;
    }
  }
};

TEST_F(ExtensionsTest, postgis_with_its_usual_extensions) {
  if (sql(0, "SELECT count(*) FROM pg_available_extensions WHERE name = 'postgis'") == "0")
    GTEST_SKIP() << "this server has no PostGIS";
  expect_routes(
      "CREATE EXTENSION postgis; CREATE EXTENSION postgis_topology; CREATE EXTENSION postgis_raster;"
      "CREATE EXTENSION tsm_system_rows; CREATE TABLE places AS SELECT 1 id, ST_Point(1, 2) g;"
      "CREATE TABLE parcels (t topology.topogeometry)",
      {"SELECT v FROM plain WHERE id = 1 AND id > 0",
       "SELECT ST_AsText(g) FROM places WHERE ST_DWithin(g, 'POINT(1 1)'::geometry, 2)",
       "SELECT ST_SRID(ST_Simplify(ST_Intersection(g, g), 1)), GeometryType(g) FROM places",
       "SELECT ST_Collect(g), ST_MakeLine(g) FROM places",
       "SELECT ST_ClusterKMeans(g, 1) OVER () FROM places", "SELECT count(*) FROM geometry_columns",
       "SELECT count(*) FROM plain TABLESAMPLE system_rows(2)",
       "SET LOCAL ivfflat.probes = 10; SELECT current_setting('ivfflat.probes') FROM places"},
      {"SELECT t::geometry FROM parcels", "SELECT ST_Simplify(t, 1) FROM parcels",
       "SELECT ST_SRID('(1,1,1,1)'::topogeometry)"});
}

TEST_F(ExtensionsTest, an_operator_or_cast_counts_only_with_a_value_of_its_type) {
  expect_routes(
      "CREATE TYPE loud AS (a int); CREATE TYPE mute AS ENUM ('a'); CREATE TYPE tone AS ENUM ('a');"
      "CREATE TABLE louds (l loud); CREATE TABLE mutes (m mute); CREATE TABLE tones (m tone);"
      "CREATE FUNCTION to_mute(loud) RETURNS mute LANGUAGE sql AS $$SELECT f_writes(''); SELECT 'a'::mute$$;"
      "CREATE CAST (loud AS mute) WITH FUNCTION to_mute AS IMPLICIT;"
      "CREATE FUNCTION same(tone, tone) RETURNS bool LANGUAGE sql AS $$SELECT f_writes('') IS NULL$$;"
      "CREATE OPERATOR = (leftarg = tone, rightarg = tone, function = same)",
      {"SELECT v FROM plain WHERE id = 1", "SELECT count(*) FROM mutes WHERE m = 'a'"},
      {"SELECT l::mute FROM louds", "SELECT m = 'a' FROM tones", "SELECT 'a'::tone = 'a'"});
}

} // namespace
} // namespace weir::test
