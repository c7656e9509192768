#include "cluster/status_file.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "test/unit/parent/scratch_file.h"

namespace weir::cluster {
namespace {

std::vector<config::BackendConfig> backends(std::size_t count) {
  std::vector<config::BackendConfig> made(count);
  for (std::size_t id = 0; id < count; ++id) {
    made[id].hostname = "h";
    made[id].port = 1 + static_cast<std::int64_t>(id);
  }
  return made;
}

// A letter a node: u attached, d detached, - unused.
shmem::NodeView view(const std::string& letters) {
  shmem::NodeView view;
  for (const char letter : letters) {
    shmem::Node& node = view.nodes.at(static_cast<std::size_t>(view.count++));
    if (letter == '-') continue;
    node.status = shmem::NodeStatus::Down; // what health says is not remembered
    node.admin = letter == 'd' ? shmem::NodeAdmin::Detached : shmem::NodeAdmin::Ready;
    node.hostname.assign("h");
    node.port = view.count;
  }
  return view;
}

TEST(StatusFile, Text) {
  EXPECT_EQ(status_text(view("ud-u")), "up\ndown\nunused\nup\n# servers: h:1 h:2 - h:4\n");
  EXPECT_EQ(status_text(view("d-d")), "up\nunused\nup\n# servers: h:1 - h:3\n")
      << "never that there is nobody";
}

TEST(StatusFile, who_was_overtaken) {
  shmem::NodeView overtaken = view("dud");
  overtaken.nodes[2].admin = shmem::NodeAdmin::Fenced;
  const std::string text = status_text(overtaken);
  EXPECT_EQ(text, "down\nup\ndown\n# servers: h:1 h:2 h:3\n# overtaken: 2\n");
  EXPECT_EQ(detached_in(text, backends(3)), (std::vector<int>{0, 2}));
  EXPECT_EQ(fenced_in(text, backends(3)), std::vector<int>{2});
  EXPECT_EQ(fenced_in("down\nup\nup\n# overtaken: 2 x 77 0\n", backends(3)), std::vector<int>{0})
      << "only who is detached";
  EXPECT_EQ(fenced_in(status_text(view("dud")), backends(3)), std::vector<int>{});
}

TEST(StatusFile, WhatIsRead) {
  struct Case {
    const char* what;
    std::string text;
    std::vector<int> detached;
  };
  for (const Case& one : {
           Case{"nothing", "", {}},
           Case{"our own", status_text(view("udd")), {1, 2}},
           Case{"Pgpool-II's", "up\ndown\nup\n", {1}},
           Case{"all are down", "down\ndown\ndown\n", {}},
           Case{"another server has the number now",
                "up\ndown\ndown\n# servers: h:1 x:2 h:3\n",
                {2}},
           Case{"it has another number now", "down\nup\nup\n# servers: h:3 h:2 h:1\n", {2}},
           Case{"too short", "up\ndown", {1}},
           Case{"too long", "up\ndown\nup\ndown\ndown\n", {1}},
           Case{"servers are missing", "up\ndown\nup\n# servers:", {1}},
           Case{"fewer servers", "up\ndown\ndown\n# servers: h:1 h:2\n", {1}},
           Case{"Pgpool-II's old binary form", std::string("\1\0\0\0\3\0\0\0", 8), {}},
           Case{"rubbish", "\n\n\ndown down\n#\n", {}},
       }) {
    EXPECT_EQ(detached_in(one.text, backends(3)), one.detached) << one.what;
  }
  auto some = backends(3);
  some[1].port = 0;
  EXPECT_TRUE(detached_in("up\ndown\nup\n", some).empty());
}

TEST(StatusFile, WhoWasOvertaken) {
  shmem::NodeView seen = view("uuu");
  seen.nodes[0].exclusion = shmem::Exclusion::Overtaken;
  const std::string text = status_text(seen);
  EXPECT_NE(text.find("# outdated: 0\n"), std::string::npos) << text;
  EXPECT_EQ(outdated_in(text, backends(3)), std::vector<int>{0});
  EXPECT_TRUE(detached_in(text, backends(3)).empty());
  auto moved = backends(3);
  std::swap(moved[0], moved[2]);
  EXPECT_EQ(outdated_in(text, moved), std::vector<int>{2});
  EXPECT_TRUE(outdated_in("up\nup\nup\n", backends(3)).empty());
}

TEST(StatusFile, IsWrittenWhenThereIsSomethingToRemember) {
  const ScratchDirectory folder;
  StatusFile file(folder.path("pgpool_status"));
  EXPECT_EQ(file.read(), "");
  file.write(status_text(view("uu")));
  EXPECT_FALSE(folder.has("pgpool_status"));
  file.write(status_text(view("ud")));
  EXPECT_EQ(folder.read("pgpool_status"), status_text(view("ud")));
  file.write(status_text(view("uu")));
  EXPECT_EQ(folder.read("pgpool_status"), status_text(view("uu"))) << "it is forgotten again";
  StatusFile next(folder.path("pgpool_status"));
  EXPECT_EQ(next.read(), status_text(view("uu")));
  StatusFile nowhere(folder.path("missing/pgpool_status"));
  nowhere.write(status_text(view("ud"))); // is said, and does no harm
}

TEST(StatusFile, the_history_survives_an_editor) {
  const LastPrimary last{"h:2", 2, 7588000000000000001U, true, {"h:3"}};
  const std::string text = status_text(view("duu")) + history_text(last, 41);
  std::string edited = "\xEF\xBB\xBF";
  for (const char c : text) edited += c == '\n' ? " \r\n" : std::string(1, c);
  for (const std::string& file : {text, edited}) {
    EXPECT_EQ(detached_in(file, backends(3)), std::vector<int>{0});
    EXPECT_EQ(last_primary_in(file), last);
    EXPECT_EQ(pause_stamp_in(file), 41);
  }
  EXPECT_EQ(last_primary_in("# primary: h:2 2 x sync\n"), std::nullopt);
}

} // namespace
} // namespace weir::cluster
