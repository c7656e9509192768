// The page doc/reference/console-columns.md, made from columns.def.
#pragma once

#include <string>

namespace weir::tools {

std::string columns_page();

} // namespace weir::tools
