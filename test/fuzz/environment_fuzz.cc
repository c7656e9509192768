// Lines NAME=VALUE as PGWEIR_* variables, and the same bytes as every file that is read.
#include <cstddef>
#include <cstdint>
#include <string>

#include "common/base/check.h"
#include "common/base/cpu_count.h"
#include "common/base/text_lines.h"
#include "common/config/environment.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  namespace config = weir::config;
  const std::string text(reinterpret_cast<const char*>(data), size);
  const auto read = [&](const std::string&) { return std::string(text); };
  WEIR_CHECK(weir::cgroup_cpu_quota(read).value_or(1) >= 1);
  config::LoadRequest request{std::string(config::kNoFile), {}, {}};
  for (const std::string_view line : weir::text_lines(text)) {
    const std::size_t equals = line.find('=');
    request.environment[std::string("PGWEIR_").append(line.substr(0, equals))] =
        line.substr(equals + 1);
  }
  const config::LoadOutcome outcome = config::load_with(request, read);
  WEIR_CHECK((outcome.config == nullptr) != outcome.errors.empty());
  return 0;
}
