// Reads and replaces whole files.
#pragma once

#include <sys/types.h>

#include <optional>
#include <string>
#include <string_view>
#include <system_error>

namespace weir {

// Empty if the file cannot be read.
std::string read_text(const std::string& path);

struct NewFile {
  std::optional<mode_t> mode{};        // otherwise 0644, less the umask
  uid_t user = static_cast<uid_t>(-1); // as for chown(2)
  gid_t group = static_cast<gid_t>(-1);
  bool durable = true; // waits for the disk, so that success survives a power cut
};

// Readers see the old contents or the new ones. A symbolic link at `path` is replaced, never
// followed, so root may use this in another user's directory.
[[nodiscard]] std::error_code replace_file(const std::string& path, std::string_view text,
                                           const NewFile& file = {});

// Makes the creations and renames in the directory durable. Succeeds if the directory is
// unreadable, or if its file system cannot sync directories.
[[nodiscard]] std::error_code sync_directory(const std::string& path);

} // namespace weir
