#include "watchdog/etcd_member/member_folder.h"

#include <gtest/gtest.h>

#include <cerrno>
#include <filesystem>
#include <string>
#include <vector>

#include "test/unit/parent/scratch_file.h"

namespace weir::watchdog {
namespace {

namespace fs = std::filesystem;

TEST(MemberFolder, IsCreatedAgainAfterRemoval) {
  const ScratchDirectory scratch;
  const MemberFolder folder(scratch.path("work/etcd"));
  ASSERT_TRUE(folder.prepare());
  fs::remove_all(scratch.path("work"));
  EXPECT_TRUE(folder.data_was_removed());
  ASSERT_TRUE(folder.write_identity("0.0-aa", "https://a:9000"));
  EXPECT_EQ(folder.name(), "0.0-aa");
  EXPECT_EQ(folder.url(), "https://a:9000");
  fs::remove_all(scratch.path("work"));
  ASSERT_TRUE(folder.write_certificates({"authority", "certificate", "key"}));
  EXPECT_EQ(scratch.read("work/etcd/tls/machine.key"), "key");
  EXPECT_EQ(fs::status(scratch.path("work/etcd")).permissions(), fs::perms::owner_all);
}

TEST(MemberFolder, ALinkInItsPlaceIsNotFollowed) {
  const ScratchDirectory scratch;
  const MemberFolder folder(scratch.path("etcd"));
  fs::create_directories(scratch.path("elsewhere/data"));
  fs::create_directory_symlink(scratch.path("elsewhere"), scratch.path("etcd"));
  EXPECT_FALSE(folder.write_identity("0.0-aa", "https://a:9000"));
  EXPECT_FALSE(folder.write_certificates({"authority", "certificate", "key"}));
  EXPECT_FALSE(folder.move_data_aside());
  EXPECT_TRUE(scratch.has("elsewhere/data"));
  EXPECT_FALSE(scratch.has("elsewhere/name") || scratch.has("elsewhere/tls"));
}

TEST(MemberFolder, SyncsFilesBeforeTheirRenameAndDirectoriesAfterIt) {
  using Names = std::vector<std::string>;
  const ScratchDirectory scratch;
  Names synced;
  const MemberFolder folder(scratch.path("work/etcd"), [&](int fd) {
    synced.push_back(fs::read_symlink("/proc/self/fd/" + std::to_string(fd)).filename());
    return 0;
  });
  ASSERT_TRUE(folder.write_identity("0.0-aa", "https://a:9000"));
  EXPECT_EQ(std::exchange(synced, {}), (Names{"name.new", "url.new", "etcd", "work"}));
  ASSERT_TRUE(folder.write_identity("0.0-aa", "https://a:9000"));
  EXPECT_EQ(synced, Names{}) << "nothing has changed";
  fs::create_directory(folder.data_path());
  ASSERT_TRUE(folder.move_data_aside());
  EXPECT_EQ(synced, Names{"etcd"});
  EXPECT_TRUE(scratch.has("work/etcd/data.old"));
}

TEST(MemberFolder, AFailedSyncKeepsTheOldIdentity) {
  const ScratchDirectory scratch;
  ASSERT_TRUE(MemberFolder(scratch.path("etcd")).write_identity("0.0-aa", "https://a:9000"));
  const MemberFolder failing(scratch.path("etcd"), [](int /*fd*/) {
    errno = EIO;
    return -1;
  });
  EXPECT_FALSE(failing.write_identity("0.0-bb", "https://a:9000"));
  EXPECT_EQ(failing.name(), "0.0-aa");
}

} // namespace
} // namespace weir::watchdog
