// A temporary folder that belongs to the server user and is removed with its contents.
#pragma once

#include <string>

#include "test/support/process.h"

namespace weir::test {

class ScopedFolder {
public:
  explicit ScopedFolder(const std::string& name) : root_(make_folder(name)) {}
  ~ScopedFolder() { remove_folder(root_); }
  ScopedFolder(const ScopedFolder&) = delete;
  ScopedFolder(ScopedFolder&&) = delete;
  ScopedFolder& operator=(const ScopedFolder&) = delete;
  ScopedFolder& operator=(ScopedFolder&&) = delete;

  std::string path(const std::string& file = {}) const { return root_ + "/" + file; }
  void write(const std::string& file, const std::string& text) const {
    write_file(path(file), text);
    give_to_server_user(path(file));
  }
  // Options to run a program in this folder.
  SpawnOptions command(std::vector<std::string> argv) const {
    SpawnOptions options;
    options.argv = std::move(argv);
    options.folder = root_;
    return options;
  }

private:
  std::string root_;
};

} // namespace weir::test
