// Files that a setup command wants to write. They are compared and shown before the first write.
// Like std::filesystem, the functions throw filesystem_error.
#pragma once

#include <cstdint>
#include <filesystem>
#include <functional>
#include <string>
#include <vector>

#include "common/base/result.h"

namespace weir::deploy {

namespace fs = std::filesystem;

inline constexpr const char* kPackageDirectory = "/etc/pgweir";

// Only the owner may read, and in the package's directory also the group, which is pgweir's there.
fs::perms private_permissions(const fs::path& file);

class FileChange {
public:
  // `permissions` apply to a new file. One that is replaced keeps its owner and its owner's and
  // group's permissions.
  FileChange(fs::path path, std::string text, fs::perms permissions);

  const std::filesystem::path& path() const { return path_; }
  bool replaces() const { return kind_ == Kind::Replace; }
  void show() const;
  // For a file in an existing directory, which the effective user must be able to write.
  Status check_access() const;
  // Atomic. The previous contents stay in PATH.old, or PATH.old.N if that exists.
  void apply() const;

private:
  enum class Kind : std::uint8_t { Keep, Create, Replace };
  fs::path path_;
  std::string text_;
  fs::perms permissions_;
  Kind kind_ = Kind::Create;
};

// Shows the changes, and refuses if one replaces a file without `overwrite`.
Status review(const std::vector<FileChange>& changes, bool overwrite);

// Runs `action` with the caller's rights, after LocalServer has made the server's user the
// effective one.
Status as_real_user(const std::function<void()>& action);

// Unlike read_text(), it throws if the file cannot be read.
std::string read_existing(const fs::path& file);

} // namespace weir::deploy
