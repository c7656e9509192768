#include <gtest/gtest.h>

#include "common/security/policy.h"

namespace weir::security {
namespace {

TEST(ServerCaTest, the_source_depends_on_dialect_mode_and_file) {
  using config::Dialect;
  struct Case {
    Dialect dialect;
    const char* mode;
    const char* file;
    CaSource source;
  };
  for (const Case& one : {Case{Dialect::Native, "require", "", CaSource::None},
                          Case{Dialect::Native, "require", "ca", CaSource::File},
                          Case{Dialect::Native, "require", "system", CaSource::System},
                          Case{Dialect::Native, "disable", "system", CaSource::None},
                          Case{Dialect::Native, "verify-full", "system", CaSource::System},
                          Case{Dialect::Native, "verify-ca", "", CaSource::System},
                          Case{Dialect::Native, "verify-full", "./system", CaSource::File},
                          Case{Dialect::PgBouncer, "prefer", "ca", CaSource::None},
                          Case{Dialect::PgBouncer, "require", "system", CaSource::None},
                          Case{Dialect::PgBouncer, "verify-ca", "ca", CaSource::File},
                          Case{Dialect::PgBouncer, "verify-full", "", CaSource::System}}) {
    config::Config config;
    config.dialect = one.dialect;
    config.server_tls_sslmode = one.mode;
    config.server_tls_ca_file = one.file;
    EXPECT_EQ(server_ca_source(config), one.source) << one.mode << " " << one.file;
  }
}

} // namespace
} // namespace weir::security
