// weir_describe [DIRECTORY]: writes the files that are made from tables into the tree
// at DIRECTORY (default: the current one).
#include <cstdio>
#include <filesystem>
#include <string>
#include <utility>

#include "common/base/io/files.h"
#include "common/config/reference/describe.h"
#include "tools/describe/column_reference.h"
#include "tools/describe/reference_pages.h"

int main(int argc, char** argv) {
  namespace config = weir::config;
  const std::filesystem::path tree(argc > 1 ? argv[1] : ".");
  const std::pair<const char*, std::string> files[] = {
      {"etc/pgweir.conf.sample", config::sample_conf()},
      {"doc/reference/parameters.md", config::parameters_page()},
      {"doc/reference/console-columns.md", weir::tools::columns_page()},
      {"doc/reference/routing-reasons.md", weir::tools::routing_reasons_page()},
      {"doc/man/pgweir.conf.5", config::manual_page()}};
  for (const auto& [name, text] : files) {
    const std::filesystem::path path = tree / name;
    std::error_code error;
    std::filesystem::create_directories(path.parent_path(), error);
    if (weir::replace_file(path, text, {.durable = false})) {
      std::fprintf(stderr, "weir_describe: cannot write %s\n", path.c_str());
      return 1;
    }
  }
  return 0;
}
