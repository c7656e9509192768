// Pages of doc/reference/ that are made from the tables of parameters and routing reasons.
#pragma once

#include <string>

namespace weir::tools {

std::string reference_index_page(); // README.md
std::string routing_reasons_page(); // routing-reasons.md

} // namespace weir::tools
