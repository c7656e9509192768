// A file that exists only in memory, with mode 0600. Forked processes share it; commands do not
// inherit it.
#pragma once

#include <string>
#include <string_view>
#include <utility>

#include "common/base/result.h"
#include "common/base/unique_fd.h"

namespace weir::security {

class MemoryFile {
public:
  static Result<MemoryFile> create(std::string_view content = {});
  // One that was created before exec().
  explicit MemoryFile(UniqueFd fd) : fd_(std::move(fd)) {}

  Status replace(std::string_view content);
  Result<std::string> read() const;
  // A name under which this process can open it.
  std::string path() const;
  int fd() const { return fd_.get(); }

private:
  UniqueFd fd_;
};

} // namespace weir::security
