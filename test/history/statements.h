// The SQL of a history run. Each key has its own objects, so that a write to another key cannot
// hide a dependency that pgweir has missed.
#pragma once

#include <fmt/format.h>

#include <string>

namespace weir::test::history {

struct Statement {
  const char* name;
  const char* text; // {0} is the key, and {1} the value

  std::string sql(int key, const std::string& value = "") const {
    return fmt::format(fmt::runtime(text), key, value);
  }
};

inline constexpr Statement kSchema{"schema", R"(
CREATE TABLE first{0} (v int);
CREATE TABLE second{0} (v int) PARTITION BY LIST ((v % 2));
CREATE TABLE second{0}_0 PARTITION OF second{0} FOR VALUES IN (0);
CREATE TABLE second{0}_1 PARTITION OF second{0} FOR VALUES IN (1);
CREATE INDEX ON first{0} (v);
CREATE INDEX ON second{0} (v);
CREATE VIEW first_view{0} AS SELECT v FROM first{0};
CREATE VIEW both{0} AS SELECT (SELECT max(v) FROM first{0}) a, (SELECT max(v) FROM second{0}) b;
CREATE FUNCTION read{0}(OUT a int, OUT b int) STABLE LANGUAGE plpgsql AS
  'BEGIN SELECT max(v) INTO a FROM first{0}; SELECT max(v) INTO b FROM second{0}; END';
CREATE FUNCTION write{0}(n int) RETURNS void LANGUAGE sql AS
  'INSERT INTO first{0} VALUES (n); INSERT INTO second{0} VALUES (n)';
CREATE TABLE inbox{0} (v int);
CREATE FUNCTION deliver{0}() RETURNS trigger LANGUAGE plpgsql AS
  'BEGIN PERFORM write{0}(NEW.v); RETURN NULL; END';
CREATE TRIGGER deliver BEFORE INSERT ON inbox{0} FOR EACH ROW EXECUTE FUNCTION deliver{0}();
CREATE PROCEDURE commit{0}(n int) LANGUAGE plpgsql AS $$
BEGIN
  PERFORM write{0}(n);
  PERFORM pg_notify('history', '{0} ' || n);
  COMMIT;
  PERFORM pg_sleep(0.03);
END $$;
)"};

// Each returns the highest values of the two tables and the number of the node. pgweir considers a
// custom parameter safe on a standby, unlike inet_server_port().
inline constexpr Statement kReads[] = {
    {"table", "SELECT max(v), max(v), current_setting('history.node') FROM first{0}"},
    {"partitioned", "SELECT max(v), max(v), current_setting('history.node') FROM second{0}"},
    {"partitions", "SELECT v, v, current_setting('history.node') FROM (SELECT greatest((SELECT "
                   "max(v) FROM second{0}_0), (SELECT max(v) FROM second{0}_1)) v) newest"},
    {"subqueries", "SELECT (SELECT max(v) FROM first{0}), (SELECT max(v) FROM second{0}), "
                   "current_setting('history.node')"},
    {"view", "SELECT a, b, current_setting('history.node') FROM both{0}"},
    {"function", "SELECT a, b, current_setting('history.node') FROM read{0}()"},
};

// Also returns the token {1}, after sleeping for {2} seconds. Each of the two is a literal or a
// parameter, so pgweir cannot tell a slow run from a fast one.
inline constexpr const char* kTokenRead =
    "SELECT max(v), max(v), current_setting('history.node'), {1}::text, pg_sleep({2}) "
    "FROM first{0}";

// Each writes both tables.
inline constexpr Statement kWrites[] = {
    {"with", "WITH a AS (INSERT INTO first{0} VALUES ({1})) INSERT INTO second{0} VALUES ({1})"},
    {"view",
     "WITH b AS (INSERT INTO second{0} VALUES ({1})) INSERT INTO first_view{0} VALUES ({1})"},
    {"trigger", "INSERT INTO inbox{0} VALUES ({1})"},
    {"function", "SELECT write{0}({1})"},
};

} // namespace weir::test::history
