// LISTEN and UNLISTEN take effect when their transaction commits, whatever happens in it.
#include "child/notify/client_channels.h"

#include <gtest/gtest.h>

#include <sstream>

#include "parser/classify.h"

namespace weir::child {
namespace {

// Statements that a server has completed, each with its own tag, "COMMIT->ROLLBACK" with that one;
// "." ends an exchange outside of a transaction, "!" does so after an error, "-" ends one inside.
std::string listened_after(const std::string& script,
                           std::vector<std::string>* given_up = nullptr) {
  ClientChannels channels;
  for (const char* name : {"a", "b", "c"}) channels.reserve(name);
  std::istringstream words(script);
  for (std::string step; std::getline(words, step, ';');) {
    if (step == "." || step == "!" || step == "-") {
      const auto gone = channels.on_ready(step == "-" ? 'T' : 'I', step == "!");
      if (given_up != nullptr) given_up->insert(given_up->end(), gone.begin(), gone.end());
      continue;
    }
    const std::size_t arrow = step.find("->");
    const parser::StatementFacts facts = parser::classify(step.substr(0, arrow));
    const parser::Statement& statement = facts.statements.front();
    const bool commit = statement.kind == parser::StatementKind::Commit;
    channels.on_completed(statement, arrow != std::string::npos ? step.substr(arrow + 2)
                                     : commit                   ? "COMMIT"
                                                                : "OTHER");
  }
  std::string all;
  for (const std::string& name : channels.listened()) all += name;
  return all;
}

struct Row {
  const char* script;
  const char* listened;
};

const Row kRows[] = {
    {"LISTEN a", ""},
    {"LISTEN a;.", "a"},
    {"LISTEN a;!", ""},
    {"LISTEN a;LISTEN b;.", "ab"},
    {"LISTEN a;.;UNLISTEN b;.", "a"},
    {"LISTEN a;.;UNLISTEN a;.", ""},
    {"LISTEN a;.;UNLISTEN a;!", "a"},
    {"LISTEN a;LISTEN b;.;UNLISTEN *;.", ""},
    {"LISTEN a;LISTEN b;.;UNLISTEN *;LISTEN b;.", "b"},
    {"LISTEN a;LISTEN b;.;DISCARD ALL;.", ""},
    {"LISTEN a;.;DISCARD PLANS;.", "a"},
    // Blocks.
    {"BEGIN;-;LISTEN a;-", ""},
    {"BEGIN;-;LISTEN a;-;COMMIT;.", "a"},
    {"BEGIN;-;LISTEN a;-;ROLLBACK;.", ""},
    {"BEGIN;-;LISTEN a;-;COMMIT->ROLLBACK;.", ""},
    {"BEGIN;-;LISTEN a;-;!", ""}, // COMMIT itself has failed
    {"LISTEN a;.;BEGIN;-;UNLISTEN a;-", "a"},
    {"LISTEN a;.;BEGIN;-;UNLISTEN a;-;ROLLBACK;.", "a"},
    {"BEGIN;-;LISTEN a;-;COMMIT AND CHAIN;-", "a"},
    {"BEGIN;-;LISTEN a;-;ROLLBACK AND CHAIN;-;LISTEN b;-;COMMIT;.", "b"},
    // Several transactions in one string.
    {"LISTEN a;COMMIT;LISTEN b;!", "a"},
    {"LISTEN a;ROLLBACK;LISTEN b;.", "b"},
    // Savepoints.
    {"BEGIN;-;SAVEPOINT s;-;LISTEN a;-;ROLLBACK TO s;-;LISTEN b;-;COMMIT;.", "b"},
    {"BEGIN;-;LISTEN a;-;SAVEPOINT s;-;LISTEN b;-;ROLLBACK TO s;-;ROLLBACK TO s;-;COMMIT;.", "a"},
    {"BEGIN;-;LISTEN a;-;SAVEPOINT s;-;LISTEN b;-;RELEASE s;-;COMMIT;.", "ab"},
    {"BEGIN;-;SAVEPOINT r;-;LISTEN a;-;SAVEPOINT s;-;LISTEN b;-;RELEASE s;-;ROLLBACK TO r;-;COMMIT;.",
     ""},
    {"BEGIN;-;SAVEPOINT s;-;LISTEN a;-;SAVEPOINT s;-;LISTEN b;-;ROLLBACK TO s;-;COMMIT;.", "a"},
    {"BEGIN;-;SAVEPOINT s;-;LISTEN a;-;SAVEPOINT s;-;LISTEN b;-;RELEASE s;-;ROLLBACK TO s;-;COMMIT;.",
     ""},
    {"BEGIN;-;LISTEN a;-;ROLLBACK TO before_anything_was_known;-;LISTEN b;-;COMMIT;.", "b"},
    {"LISTEN a;.;BEGIN;-;SAVEPOINT s;-;UNLISTEN *;-;ROLLBACK TO s;-;COMMIT;.", "a"},
};

TEST(ClientChannelsTest, transactions) {
  for (const Row& row : kRows) EXPECT_EQ(listened_after(row.script), row.listened) << row.script;
}

TEST(ClientChannelsTest, what_is_not_listened_to_is_given_up) {
  std::vector<std::string> given_up;
  listened_after("BEGIN;-;LISTEN a;-", &given_up);
  EXPECT_TRUE(given_up.empty()) << "it may still commit";
  listened_after("LISTEN a;.;UNLISTEN a;LISTEN b;.", &given_up);
  EXPECT_EQ(given_up, (std::vector<std::string>{"b", "c", "a"}));
}

TEST(ClientChannelsTest, a_listen_that_was_not_reserved_is_the_clients_own) {
  ClientChannels channels;
  channels.on_completed(parser::classify("LISTEN a").statements.front(), "LISTEN");
  channels.on_ready('I', false);
  EXPECT_FALSE(channels.listens());
  EXPECT_TRUE(channels.take_left_behind().empty());
}

TEST(ClientChannelsTest, the_connection_that_ran_it_is_to_forget_it) {
  ClientChannels channels;
  channels.reserve("a");
  EXPECT_TRUE(channels.is_unsettled());
  channels.on_completed(parser::classify("LISTEN a").statements.front(), "LISTEN");
  EXPECT_FALSE(channels.has_left_behind()) << "it is not committed yet";
  channels.on_ready('I', false);
  EXPECT_FALSE(channels.is_unsettled());
  EXPECT_EQ(channels.take_left_behind(), std::vector<std::string>{"a"});
  EXPECT_FALSE(channels.has_left_behind());
}

// What the grammar makes of a name is what the server makes of it.
TEST(ClientChannelsTest, names) {
  const auto channel = [](const std::string& written) {
    return parser::classify("LISTEN " + written).statements.front().identifier;
  };
  const std::string cut(63, 'x');
  EXPECT_EQ(channel("News"), "news");
  EXPECT_EQ(channel("\"News\""), "News");
  EXPECT_EQ(channel("\"a \"\"b\"\"\""), "a \"b\"");
  EXPECT_EQ(channel(cut + "more"), cut);
  EXPECT_EQ(channel("\"" + cut + "more\""), cut);
  EXPECT_EQ(channel("\"" + std::string(62, 'x') + "ä\""), std::string(62, 'x'))
      << "no half of a letter";
  EXPECT_TRUE(is_certain_channel("news", false));
  EXPECT_FALSE(is_certain_channel("ä", false));
  EXPECT_TRUE(is_certain_channel("ä", true));
  EXPECT_EQ(for_each_channel("LISTEN", {"News", "a \"b\""}),
            "LISTEN \"News\";LISTEN \"a \"\"b\"\"\"");
  EXPECT_EQ(for_each_channel("LISTEN", {}), "");
}

} // namespace
} // namespace weir::child
