// The text of the file in which the status page's events outlast a restart. Pure.
#pragma once

#include <deque>
#include <string>
#include <string_view>

#include "monitor/snapshot.h"

namespace weir::monitor {

// One line for each event: its time, a space and its text.
std::string event_file_text(const std::deque<Event>& events);
// Skips other lines, and keeps the first `most` events.
std::deque<Event> parse_event_file(std::string_view text, std::size_t most);

} // namespace weir::monitor
