// What "pgweir export" writes, for "pgweir install" on a proxy or "pgweir prepare" on a database
// machine. It is JSON, with the files in base64. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/result.h"

namespace weir::deploy {

struct Bundle {
  enum class For : std::uint8_t { Proxy, Server };
  For target = For::Proxy;
  // Contents by a path below the configuration's directory. For a server, the names are rejoin.conf
  // and the libpq keywords of its TLS files.
  std::map<std::string, std::string> files;
  std::vector<std::string> members; // hostnameN, by number

  bool operator==(const Bundle&) const = default;
};

std::string bundle_text(const Bundle& bundle);
// Refuses a path that could lead out of the directory.
Result<Bundle> read_bundle(std::string_view text);

} // namespace weir::deploy
