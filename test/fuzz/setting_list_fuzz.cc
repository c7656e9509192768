// A bound list yields only local settings with constant names and values.
#include <cstdint>
#include <cstdlib>

#include "parser/settings/bound_sets.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace weir::parser;
  using enum SetConfigCall::List;
  const BoundValue value = std::string_view(reinterpret_cast<const char*>(data), size);
  for (const auto list : {JsonPairs, JsonObject, JsonbObject, Arrays}) {
    Statement select;
    select.bound_sets = {
        {.name = {1, {}}, .value = {1, {}}, .is_local = {0, "true"}, .list = list}};
    const std::optional<Statement> bound = bind_set_config(select, {&value, 1});
    if (!bound) continue;
    for (const SetChange& change : bound->sets) {
      if (change.scope != SetScope::Local || !change.has_literal ||
          change.replay.find('\0') != std::string::npos)
        std::abort();
    }
  }
  return 0;
}
