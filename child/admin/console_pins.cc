// SHOW PINS: why clients keep server connections between transactions, and how often they did.
#include <map>
#include <string>
#include <utility>

#include "child/admin/console_tables.h"
#include "common/admin/pins.h"

namespace weir::admin {

Rowset show_pins(const ConsoleView& view) {
  Rowset out;
  out.columns = {{"database"}, {"reason"}, {"clients", kInt4}, {"total", kNumeric}, {"meaning"}};
  std::map<std::pair<std::string_view, std::string_view>, int> now;
  for (const SocketFacts& client : view.census.clients) ++now[{client.database, client.held_for}];
  for (const DatabaseTraffic& traffic : view.traffic) {
    for (std::size_t i = 1; i < std::size(kPins); ++i) {
      const auto clients = now.find({traffic.database, kPins[i].text});
      const int count = clients != now.end() ? clients->second : 0;
      if (count > 0 || traffic.pins[i] > 0)
        out.add(traffic.database, kPins[i].name, count, traffic.pins[i], kPins[i].text);
    }
  }
  return out;
}

} // namespace weir::admin
