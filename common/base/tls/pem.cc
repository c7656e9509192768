#include "common/base/tls/pem.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "common/base/sqlstate.h"
#include "common/base/text.h"
#include "common/base/text_lines.h"

namespace weir {
namespace {

std::string_view take_pem_line(std::string_view& rest) {
  // A byte order mark can be on any line, because bundles are made by concatenating files.
  const std::string_view line = without_trailing_blanks(without_bom(take_until(rest, '\n')));
  return line.substr(std::min(line.find_first_not_of(" \t\r"), line.size()));
}

} // namespace

Error pem_error(const PemFile& file, int line, std::string_view cause) {
  return make_error(sqlstate::kInvalidParameterValue,
                    fmt::format("{}:{}: {}", file.path, line, cause));
}

Result<std::vector<PemBlock>> pem_blocks(const PemFile& file, std::string_view label) {
  const std::string suffix = fmt::format("{}-----", label);
  std::vector<PemBlock> blocks;
  PemBlock open;
  bool wanted = false;
  std::string_view rest = file.text;
  for (int number = 1; !rest.empty(); ++number) {
    const std::string_view line = take_pem_line(rest);
    if (line.starts_with("-----BEGIN ")) {
      if (open.line != 0) break;
      open.line = number;
      wanted = line.ends_with(suffix);
    }
    if (open.line != 0) open.text.append(line).push_back('\n');
    if (!line.starts_with("-----END ")) continue;
    if (open.line == 0) return fail(pem_error(file, number, "PEM block has no BEGIN line"));
    if (wanted != line.ends_with(suffix)) break;
    open.encrypted = open.text.starts_with("-----BEGIN ENCRYPTED") ||
                     open.text.find(",ENCRYPTED\n") != std::string::npos;
    if (wanted) blocks.push_back(std::move(open));
    open = {};
  }
  if (open.line != 0) return fail(pem_error(file, open.line, "PEM block has no matching END line"));
  if (blocks.empty())
    return fail(pem_error(file, 1, fmt::format("the file contains no {} in PEM format", label)));
  return blocks;
}

} // namespace weir
