#include "monitor/event_file.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>

#include "common/base/text.h"
#include "common/base/utf8.h"

namespace weir::monitor {

std::string event_file_text(const std::deque<Event>& events) {
  std::string text;
  for (Event event : events) {
    std::ranges::replace(event.text, '\n', ' ');
    text += fmt::format("{} {}\n", event.time, event.text);
  }
  return text;
}

std::deque<Event> parse_event_file(std::string_view text, std::size_t most) {
  std::deque<Event> events;
  while (!text.empty() && events.size() < most) {
    std::string_view line = take_until(text, '\n');
    const std::string_view number = take_until(line, ' ');
    std::int64_t time = 0;
    std::from_chars(number.data(), number.data() + number.size(), time);
    if (time > 0 && !line.empty()) events.push_back({time, valid_utf8(line)});
  }
  return events;
}

} // namespace weir::monitor
