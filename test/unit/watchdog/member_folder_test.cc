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

TEST(MemberFolder, WritesTheIdentityOnlyIfItDiffers) {
  const ScratchDirectory scratch;
  const MemberFolder folder(scratch.path("work/etcd"));
  ASSERT_TRUE(folder.write_identity("0.0-aa", "https://a:9000"));
  fs::create_hard_link(scratch.path("work/etcd/name"), scratch.path("first"));
  ASSERT_TRUE(folder.write_identity("0.0-aa", "https://a:9000"));
  EXPECT_TRUE(fs::equivalent(scratch.path("work/etcd/name"), scratch.path("first")));
  ASSERT_TRUE(folder.write_identity("0.0-bb", "https://a:9000"));
  EXPECT_EQ(folder.name(), "0.0-bb");
  fs::create_directory(folder.data_path());
  ASSERT_TRUE(folder.move_data_aside());
  EXPECT_TRUE(scratch.has("work/etcd/data.old"));
}

} // namespace
} // namespace weir::watchdog
