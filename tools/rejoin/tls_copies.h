// The rejoin.conf of release 0.9.0 names TLS files that the server's user cannot read. Copies in
// memory let `rejoin --before-start` query the other servers, so that a working primary can start.
#pragma once

#include <map>
#include <string>

#include "common/security/memory_file.h"
#include "tools/rejoin/formats.h"

namespace weir::rejoin {

class TlsCopies {
public:
  // Call before root's rights are given up, and only with a `conninfo` that root has given.
  explicit TlsCopies(const std::string& conninfo);

  // `login` with a copy in place of each file that cannot be read now. The paths are valid only in
  // this process.
  Settings apply(Settings login);

private:
  struct Copy {
    std::string text;
    std::optional<security::MemoryFile> file;
  };
  std::map<std::string, Copy> copies_; // by keyword
};

} // namespace weir::rejoin
