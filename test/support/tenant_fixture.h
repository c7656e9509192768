// Tenants under row security, with many ways to select one, on a pool of one connection.
#pragma once

#include <string>
#include <vector>

#include "test/support/cache_fixture.h"

namespace weir::test {

// Without a tenant, as for a background job, the policy shows all rows.
inline constexpr const char* kTenantObjects = R"(
CREATE TABLE doc AS SELECT generate_series(1, 3) AS tenant;
ALTER TABLE doc ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY;
CREATE POLICY own ON doc USING (coalesce(current_setting('app.tenant', true), '') IN ('', tenant::text));
CREATE TABLE script AS SELECT 'SET app.tenant = ' AS text;
CREATE FUNCTION by_format(t int) RETURNS void LANGUAGE plpgsql AS
  $$BEGIN EXECUTE format('SET app.tenant = %s', t); END$$;
CREATE FUNCTION by_constant(t int) RETURNS void LANGUAGE plpgsql AS
  $$DECLARE k CONSTANT text := 'app.tenant'; BEGIN PERFORM set_config(k, t::text, false); END$$;
CREATE FUNCTION by_name(k text, v text) RETURNS void LANGUAGE plpgsql AS
  $$BEGIN PERFORM set_config(k, v, false); END$$;
CREATE FUNCTION by_sql(k text, v text) RETURNS text LANGUAGE sql AS 'SELECT set_config(k, v, false)';
CREATE FUNCTION by_quoting(k text, v text) RETURNS void LANGUAGE plpgsql AS
  $$BEGIN EXECUTE format('SET %I = %L', k, v); END$$;
CREATE FUNCTION by_table(t int) RETURNS void LANGUAGE plpgsql AS
  $$BEGIN EXECUTE (SELECT text || t FROM script); END$$;
CREATE FUNCTION run(q text) RETURNS void LANGUAGE plpgsql AS $$BEGIN EXECUTE q; END$$;
CREATE FUNCTION enter(t int) RETURNS text STABLE LANGUAGE sql AS
  $$SELECT set_config('app.tenant', t::text, true)$$;
CREATE FUNCTION evaluate(q text, OUT r text) STABLE LANGUAGE plpgsql AS $$BEGIN EXECUTE q INTO r; END$$;
)";

inline constexpr const char* kReadTenants =
    "SELECT string_agg(tenant::text, ',' ORDER BY tenant) FROM doc";

struct TenantSetter {
  std::string sql;
  Row values = {};
};

// Each sets the tenant for the session, and lets the session's pin give way.
inline std::vector<TenantSetter> tenant_setters(const std::string& tenant) {
  return {{"SET app.tenant = " + tenant},
          {"SELECT by_format(" + tenant + ")"},
          {"SELECT by_constant($1)", {tenant}},
          {"SELECT by_name('app.tenant', '" + tenant + "')"},
          {"SELECT by_sql($1, $2)", {"app.tenant", tenant}},
          {"SELECT by_quoting($$app.tenant$$, $1)", {tenant}},
          {"SELECT by_table($1)", {tenant}},
          {"SELECT run($1)", {"SET app.tenant = " + tenant}},
          {"SELECT set_config($1, $2, false), 1", {"app.tenant", tenant}},
          {"DO $$BEGIN EXECUTE 'SET app.tenant TO ' || " + tenant + "; END$$"}};
}

class TenantFixture : public CacheFixture {
protected:
  void SetUp() override {
    CacheFixture::SetUp();
    direct_.must(kTenantObjects);
  }
  void start_pool(Settings more = {}, const std::string& sections = {}) {
    more.insert({{"memory_cache_enabled", "off"},
                 {"default_pool_size", "1"},
                 {"num_init_children", "1"},
                 {"uncertain_pin_timeout", "1"},
                 {"query_wait_timeout", "20"}});
    start(std::move(more), sections);
  }
};

} // namespace weir::test
