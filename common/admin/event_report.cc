#include "common/admin/event_report.h"

#include <fmt/format.h>

#include "common/admin/causes.h"
#include "common/admin/pins.h"

namespace weir::admin {
namespace {

struct EventCount {
  std::string_view event;
  std::string_view cause;
  std::uint64_t total = 0;
  std::string_view meaning;
};

std::vector<EventCount> list_events(const shmem::EventTotals& totals) {
  std::vector<EventCount> list{{"opened", "", totals.opened, "attempts to connect to a server"}};
  for (std::size_t i = 0; i < std::size(kCloseCauses); ++i)
    list.push_back({"closed", kCloseCauses[i].name, totals.closed[i], kCloseCauses[i].meaning});
  for (std::size_t i = 0; i < std::size(kRetryCauses); ++i)
    list.push_back({"retried", kRetryCauses[i].name, totals.retried[i], kRetryCauses[i].meaning});
  for (std::size_t i = 0; i < std::size(kPins); ++i) {
    const auto pin = static_cast<Pin>(i);
    // These are states of SHOW CLIENTS that end by themselves.
    const bool is_passing = pin == Pin::None || pin == Pin::Transaction || pin == Pin::LookUp;
    if (!is_passing) list.push_back({"pinned", kPins[i].name, totals.pinned[i], kPins[i].text});
  }
  list.push_back({"internal_error", "", totals.internal_errors,
                  "an internal check failed; the log names the place"});
  return list;
}

} // namespace

Rowset show_events(const shmem::EventTotals& totals) {
  Rowset out{{{"event"}, {"cause"}, {"total", kNumeric}, {"meaning"}}, {}};
  for (const EventCount& one : list_events(totals))
    out.add(one.event, one.cause, one.total, one.meaning);
  return out;
}

std::string summarize_events(const shmem::EventTotals& totals) {
  std::string text;
  for (const EventCount& one : list_events(totals)) {
    if (one.total > 0)
      text += fmt::format("{}{}{}{}={}", text.empty() ? "" : " ", one.event,
                          one.cause.empty() ? "" : ".", one.cause, one.total);
  }
  return text;
}

} // namespace weir::admin
