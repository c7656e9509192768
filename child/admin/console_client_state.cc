// SHOW CLIENT_STATE: each client's memory and pin, largest first.
#include <algorithm>
#include <functional>

#include "child/admin/console_tables.h"
#include "common/admin/pins.h"

namespace weir::admin {

Rowset show_client_state(const ConsoleView& view) {
  std::vector<const SocketFacts*> clients;
  clients.reserve(view.census.clients.size());
  for (const SocketFacts& client : view.census.clients) clients.push_back(&client);
  std::ranges::stable_sort(clients, std::greater(), &SocketFacts::state_bytes);
  const std::int64_t limit = view.config->max_client_state_size;
  Rowset out;
  out.columns = {{"id", kInt4},
                 {"user"},
                 {"database"},
                 {"addr"},
                 {"port", kInt4},
                 {"application_name"},
                 {"child", kInt4},
                 {"state_bytes", kInt8},
                 {"limit_percent", kInt8},
                 {"largest_part"},
                 {"pin"},
                 {"held_for"},
                 {"held_seconds", kInt8}};
  for (const SocketFacts* client : clients) {
    const auto* pin = std::ranges::find(kPins, client->held_for, &PinWords::text);
    const bool pinned = pin != std::end(kPins) && !client->held_for.empty();
    out.add(client->id, client->user, client->database, client->address, client->port,
            client->application_name, client->child, client->state_bytes,
            number_or_null(limit > 0 ? client->state_bytes * 100 / limit : -1),
            client->largest_part, pinned ? std::string(pin->name) : std::string(), client->held_for,
            number_or_null(client->held_us < 0 ? -1 : client->held_us / kMicroseconds));
  }
  return out;
}

} // namespace weir::admin
