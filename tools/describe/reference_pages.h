// doc/reference/routing-reasons.md, made from the tables of routing reasons and their advice.
#pragma once

#include <string>

namespace weir::tools {

std::string routing_reasons_page(); // routing-reasons.md

} // namespace weir::tools
