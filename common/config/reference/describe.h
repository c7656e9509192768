// Texts made from the parameter table: what a configuration shows, and the sample files, reference
// and manual page.
#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "common/config/config.h"

namespace weir::config {

struct Description {
  std::string name;
  std::string value;  // as a file would have it, without quotes; secrets as *****
  std::string unit;   // of the value, may be empty
  std::string source; // "default", "FILE:LINE", "environment", "command line"
  std::string text;   // what the parameter does
};
// Every parameter in the table's order, then those of the nodes by number. `no_password` is shown
// for a node without health_check_password.
std::vector<Description> describe(const Config& config, std::string_view no_password = "*****");

// The three texts that are kept in the tree; weir_describe writes them.
// etc/pgweir.conf.sample: every parameter, commented out, with its default
std::string sample_conf();
std::string parameters_page();
std::string manual_page(); // doc/man/pgweir.conf.5

} // namespace weir::config
