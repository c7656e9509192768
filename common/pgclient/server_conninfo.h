// Reads a connection string that comes from a server, such as primary_conninfo. libpq cannot do
// that, because it rejects the keywords of newer versions, and the server's may be newer than ours.
#pragma once

#include <libpq-fe.h>

#include <string>
#include <string_view>
#include <vector>

#include "common/base/result.h"

namespace weir {

struct ConninfoOption {
  std::string keyword;
  std::string value;
};
// In the order of the text. The last of a repeated keyword applies.
using ConninfoOptions = std::vector<ConninfoOption>;

// The options that have a value in a list from libpq, which is freed. Empty for null.
ConninfoOptions take_conninfo(PQconninfoOption* list);
// Empty if it is not set.
std::string conninfo_option(const ConninfoOptions& options, std::string_view keyword);

// Accepts any keyword, except in a URI.
Result<ConninfoOptions> parse_server_conninfo(std::string_view text);

} // namespace weir
