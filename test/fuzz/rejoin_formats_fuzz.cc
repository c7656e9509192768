// Any text is safe as a timeline history, a setting, a connection string or a program's output.
#include <cstddef>
#include <cstdint>
#include <tuple>

#include "common/base/check.h"
#include "tools/rejoin/formats.h"
#include "tools/rejoin/standby_names.h"
#include "tools/rejoin/wal_files.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace weir::rejoin;
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  if (const auto history = parse_history(9, text)) WEIR_CHECK(history->back().id == 9);
  if (const auto conninfo = parse_conninfo(text)) std::ignore = addresses_in(*conninfo);
  primary_conninfo_in(text);
  parse_wal_name(text, 1U << 24U);
  wal_command(text, "name", "path");
  mark_timeline(text, "primary");
  is_logical_slot(text);
  without_recovery_targets(parse_postmaster_options(text));
  parse_address(text, {});
  parse_control_data(text);
  synchronous_names(text);
  WEIR_CHECK(!parse_postmaster_options(text).empty());
  WEIR_CHECK(setting_in(standby_auto_conf(text, {{"port", "1"}}), "port") == "1");
  return 0;
}
