// A tmpfs of 1 MB, in a mount namespace that only this process and its children see.
#pragma once

#include <sched.h>
#include <sys/mount.h>

#include <filesystem>
#include <string>

namespace weir::test {

class SmallDisk {
public:
  explicit SmallDisk(std::string path)
      : path_(std::move(path)),
        mounted_(std::filesystem::create_directory(path_) && ::unshare(CLONE_NEWNS) == 0 &&
                 ::mount(nullptr, "/", nullptr, MS_REC | MS_PRIVATE, nullptr) == 0 &&
                 ::mount("tmpfs", path_.c_str(), "tmpfs", 0, "size=1m") == 0) {}
  ~SmallDisk() {
    if (mounted_) ::umount2(path_.c_str(), MNT_DETACH);
  }
  SmallDisk(const SmallDisk&) = delete;
  SmallDisk(SmallDisk&&) = delete;
  SmallDisk& operator=(const SmallDisk&) = delete;
  SmallDisk& operator=(SmallDisk&&) = delete;

  bool mounted() const { return mounted_; }
  bool resize(int megabytes) const {
    const std::string size = "size=" + std::to_string(megabytes) + "m";
    return ::mount(nullptr, path_.c_str(), nullptr, MS_REMOUNT, size.c_str()) == 0;
  }

private:
  std::string path_;
  bool mounted_;
};

} // namespace weir::test
