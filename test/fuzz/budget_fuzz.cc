// A report, a grant and a claim of any bytes: refused, or safe to plan with.
#include <cstdint>

#include "budget/pool_plan.h"
#include "budget/slot_claim.h"
#include "common/base/check.h"
#include "common/config/pgbouncer.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace weir::budget;
  static const auto config = weir::config::default_config(weir::config::Dialect::Native);
  const std::string_view bytes(reinterpret_cast<const char*>(data), size);
  if (const auto presence = parse_presence(bytes))
    WEIR_CHECK(parse_presence(application_name(*presence)) == presence);
  const ProxyState proxy{decode_report(bytes), decode_grant(bytes).value_or(Grant()), true};
  for (const auto& [id, grant] : plan_grants(config, {{"a", proxy}}, {{0, 100, {{"a", 0}}}}, size))
    WEIR_CHECK(grant.slots_on(0) <= 100 && decode_grant(encode(grant)) == grant);
  const std::vector<weir::ledger::PoolUse> pools{{0, 1, "d", "u", 0, 3, 3, 3, 9, 0}};
  WEIR_CHECK(plan_pools(config, pools, proxy.grant, true, size).at(0).recall <= 3);
  return 0;
}
