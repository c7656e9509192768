#include "common/base/io/files.h"

#include <gtest/gtest.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <filesystem>
#include <functional>

#include "test/support/scoped_folder.h"

namespace {

// While it is set, it runs in place of fsync(2).
std::function<int(int)>& fsync_hook() {
  static std::function<int(int)> hook;
  return hook;
}

} // namespace

// NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name)
extern "C" int fsync(int fd) {
  return fsync_hook() ? fsync_hook()(fd) : static_cast<int>(::syscall(SYS_fsync, fd));
}

namespace weir {
namespace {

struct stat status_of(const std::string& path) {
  struct stat status {};
  EXPECT_EQ(::lstat(path.c_str(), &status), 0);
  return status;
}

TEST(ReplaceFile, ReplacesALinkAndLeavesItsTarget) {
  const test::ScopedFolder folder("files");
  folder.write("target", "old");
  std::filesystem::create_symlink("target", folder.path("link"));
  EXPECT_FALSE(replace_file(folder.path("link"), "new"));
  EXPECT_EQ(read_text(folder.path("link")), "new");
  EXPECT_EQ(read_text(folder.path("target")), "old");
}

TEST(ReplaceFile, TheUmaskAppliesOnlyWithoutAMode) {
  const test::ScopedFolder folder("files");
  const mode_t before = ::umask(0027);
  EXPECT_FALSE(replace_file(folder.path("default"), ""));
  EXPECT_FALSE(replace_file(folder.path("exact"), "", {.mode = 0664}));
  EXPECT_EQ(::umask(before), 0027U);
  EXPECT_EQ(status_of(folder.path("default")).st_mode & ALLPERMS, 0640U);
  EXPECT_EQ(status_of(folder.path("exact")).st_mode & ALLPERMS, 0664U);
}

TEST(ReplaceFile, SetsTheOwner) {
  if (::geteuid() != 0) GTEST_SKIP() << "needs root";
  const test::ScopedFolder folder("files");
  EXPECT_FALSE(replace_file(folder.path("file"), "", {.user = 1, .group = 2}));
  EXPECT_EQ(status_of(folder.path("file")).st_uid, 1U);
  EXPECT_EQ(status_of(folder.path("file")).st_gid, 2U);
}

TEST(ReplaceFile, AFailureLeavesNoFile) {
  const test::ScopedFolder folder("files");
  std::filesystem::create_directories(folder.path("a/b"));
  EXPECT_EQ(replace_file(folder.path("a/b"), "text"), std::errc::is_a_directory);
  EXPECT_EQ(replace_file(folder.path("a/c/d"), "text"), std::errc::no_such_file_or_directory);
  EXPECT_EQ(std::distance(std::filesystem::directory_iterator(folder.path("a")), {}), 1);
  EXPECT_EQ(read_text(folder.path("a/b")), "");
}

TEST(ReplaceFile, SyncsTheFileBeforeItsRenameAndTheDirectoryAfterIt) {
  const test::ScopedFolder folder("files");
  folder.write("file", "old");
  std::vector<std::string> syncs;
  fsync_hook() = [&](int fd) {
    const std::string synced = "/proc/self/fd/" + std::to_string(fd);
    syncs.push_back((std::filesystem::is_directory(synced) ? "directory" : read_text(synced)) +
                    " while it has " + read_text(folder.path("file")));
    return 0;
  };
  EXPECT_FALSE(replace_file(folder.path("file"), "new"));
  EXPECT_FALSE(replace_file(folder.path("file"), "not synced", {.durable = false}));
  fsync_hook() = nullptr;
  EXPECT_EQ(syncs,
            (std::vector<std::string>{"new while it has old", "directory while it has new"}));
}

TEST(ReplaceFile, AFailedSyncKeepsTheOldContents) {
  const test::ScopedFolder folder("files");
  folder.write("file", "old");
  fsync_hook() = [](int /*fd*/) {
    errno = EIO;
    return -1;
  };
  EXPECT_EQ(replace_file(folder.path("file"), "new"), std::errc::io_error);
  fsync_hook() = nullptr;
  EXPECT_EQ(read_text(folder.path("file")), "old");
}

} // namespace
} // namespace weir
