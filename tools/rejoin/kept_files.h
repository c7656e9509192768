// The directories in which rejoin leaves old data and WAL for the operator.
#pragma once

#include "tools/rejoin/machine.h"

namespace weir::rejoin {

// `keep_in`, or else beside the data directory. The parent of a mount point is often root's, and
// then it is the owner's home directory.
fs::path keeping_place(const fs::path& data_directory, const fs::path& keep_in);
// An unused DIRECTORY.KIND.DATE in that place.
fs::path kept_name(const fs::path& data_directory, const fs::path& keep_in, const char* kind);
Status check_keeping_place(const fs::path& data_directory, const fs::path& place);

// An empty directory that gets its final name only when it is complete, and is otherwise removed.
class PartialCopy {
public:
  PartialCopy(const fs::path& data_directory, fs::path kept);

  const fs::path& path() const { return partial_.path(); }
  Status finish() const;

private:
  fs::path kept_;
  TemporaryDirectory partial_;
};

} // namespace weir::rejoin
