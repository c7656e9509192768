#include "common/admin/show_version.h"

#include <fmt/format.h>

#include "common/base/version.h"

namespace weir::admin {

std::string pgbouncer_version() {
  return fmt::format("{} (pgweir {})", kPgBouncerRelease, release_version());
}

std::string program_version(const config::Config& config) {
  return config.dialect == config::Dialect::PgBouncer ? pgbouncer_version()
                                                      : fmt::format("pgweir {}", release_version());
}

std::string console_version(const config::Config& config) {
  return config.dialect == config::Dialect::PgBouncer ? "1.25.2/bouncer"
                                                      : fmt::format("{}/pgweir", release_version());
}

Rowset show_version() {
  return {{{"pool_version"}}, {Row{fmt::format("4.7.0 (pgweir {})", release_version())}}};
}

} // namespace weir::admin
