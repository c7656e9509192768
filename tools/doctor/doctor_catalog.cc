#include "tools/doctor/doctor_catalog.h"

#include <array>

#include "analysis/catalog/catalog_query.h"
#include "tools/doctor/doctor_report.h"

namespace weir::tools {
namespace {

// The system catalogs that the SQL text in $1 names, and that the role may not read.
constexpr const char* kUnreadableCatalogs =
    "SELECT string_agg(DISTINCT name[1], ', ') FROM regexp_matches($1, '\\mpg_[a-z_]+', 'g') name "
    "WHERE NOT has_table_privilege(to_regclass('pg_catalog.' || name[1]), 'SELECT')";

} // namespace

void check_catalog(const std::string& label, const SetupConnection& server,
                   std::string_view consequence) {
  const std::array requests{lb::CatalogRequest{{lb::ObjectKind::Read, 0}, "pgweir_doctor"}};
  const std::string lookups =
      fmt::format("{}; {}; {}", lb::local_catalog_settings(),
                  lb::unprepared_catalog_query(requests), lb::catalog_fingerprint_query());
  const Status read = server.run(lookups);
  if (read) return;
  const std::string role = double_quoted(PQuser(server.get()));
  const std::string tables = first_row_text(server.rows(kUnreadableCatalogs, lookups.c_str()));
  DoctorReport::warn(fmt::format("{}: {} cannot read the catalog, so {}: {}", label, role,
                                 consequence, read.error().message),
                     tables.empty() ? "see the server's log, and the privileges of that role"
                                    : fmt::format("in that database, run GRANT SELECT ON {} TO {};",
                                                  tables, role));
}

std::vector<std::string> application_databases(const SetupConnection& server) {
  const auto rows = server.rows(fmt::format(
      "SELECT datname FROM pg_database WHERE datallowconn AND NOT datistemplate AND datname NOT IN "
      "('rdsadmin', 'cloudsqladmin', 'alloydbadmin', 'azure_maintenance', 'azure_sys', '_supabase') "
      "ORDER BY datname <> current_database(), oid LIMIT {}",
      kMaxCatalogs));
  if (!rows) return {PQdb(server.get())};
  std::vector<std::string> names;
  for (const SqlRow& row : *rows) names.push_back(row.at(0).value_or(""));
  return names;
}

} // namespace weir::tools
