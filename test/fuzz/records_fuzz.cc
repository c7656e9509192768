// Values of the watchdog's store, whatever the bytes: understood, and then they mean the same
// again, or refused.
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "common/base/check.h"
#include "watchdog/agreement/agreement.h"
#include "watchdog/agreement/records.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace weir::watchdog;
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  if (const auto agreed = agreed_in(text); agreed && agreed->serial < (std::int64_t{1} << 60U)) {
    WEIR_CHECK(agreed_in(to_text(*agreed)).has_value());
    Decision next;
    next.what = What::Promote;
    next.node = 1;
    next.other = 0;
    WEIR_CHECK(agreed_in(to_text(after(*agreed, next))).has_value());
  }
  if (const auto member = member_in(text)) WEIR_CHECK(member_in(to_text(*member)).has_value());
  if (const auto leader = leader_in(text)) WEIR_CHECK(leader_in(to_text(*leader)) == leader);
  return 0;
}
