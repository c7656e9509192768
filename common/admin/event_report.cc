#include "common/admin/event_report.h"

#include <fmt/format.h>

#include "common/admin/causes.h"
#include "common/admin/pins.h"

namespace weir::admin {

Rowset show_events(const shmem::EventTotals& totals) {
  Rowset out{{{"event"}, {"cause"}, {"total", kNumeric}, {"meaning"}}, {}};
  out.add("opened", "", totals.opened, "attempts to connect to a server");
  for (std::size_t i = 0; i < std::size(kCloseCauses); ++i)
    out.add("closed", kCloseCauses[i].name, totals.closed[i], kCloseCauses[i].meaning);
  for (std::size_t i = 0; i < std::size(kRetryCauses); ++i)
    out.add("retried", kRetryCauses[i].name, totals.retried[i], kRetryCauses[i].meaning);
  for (std::size_t i = 0; i < std::size(kPins); ++i) {
    const auto pin = static_cast<Pin>(i);
    // These are states of SHOW CLIENTS that end by themselves.
    const bool is_passing = pin == Pin::None || pin == Pin::Transaction || pin == Pin::LookUp;
    if (!is_passing) out.add("pinned", kPins[i].name, totals.pinned[i], kPins[i].text);
  }
  out.add("internal_error", "", totals.internal_errors,
          "an internal check failed; the log names the place");
  return out;
}

std::string summarize_events(const shmem::EventTotals& totals) {
  std::string text;
  for (const Row& row : show_events(totals).rows) {
    const std::string event = *row[0] + (row[1]->empty() ? "" : "." + *row[1]);
    if (row[2] != "0") text += fmt::format("{}{}={}", text.empty() ? "" : " ", event, *row[2]);
  }
  return text;
}

} // namespace weir::admin
