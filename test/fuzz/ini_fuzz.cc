// A pgbouncer.ini of any bytes, also as its own included file and as the connection string of an
// entry: routes and values that can be shown, or errors.
#include <cstdint>
#include <string>

#include "common/base/check.h"
#include "common/config/database_route.h"
#include "common/config/loader.h"
#include "common/config/pgbouncer.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace weir::config;
  const std::string input(reinterpret_cast<const char*>(data), size);
  for (const std::string& text : {input, "[pgbouncer]\n[databases]\nd = " + input}) {
    const LoadOutcome outcome =
        load_with({"/c/a.ini", {}, {}, Dialect::PgBouncer, "/c"},
                  [&](const std::string&) -> weir::Result<std::string> { return text; });
    WEIR_CHECK((outcome.config == nullptr) == !outcome.errors.empty());
    if (outcome.config == nullptr) continue;
    for (const std::string_view name : pgbouncer_names()) show_as_pgbouncer(*outcome.config, name);
    for (const auto& [name, entry] : outcome.config->settings.databases) {
      const DatabaseRoute route = *database_route(*outcome.config, name);
      WEIR_CHECK(route.direct() || has_nodes(*outcome.config));
      WEIR_CHECK(route.direct() == (route.port > 0) && !route.catalog_name().empty());
    }
  }
  return 0;
}
