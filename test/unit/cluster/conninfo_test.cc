#include "cluster/standbys/conninfo.h"

#include <gtest/gtest.h>
#include <libpq-fe.h>

#include <map>
#include <string>

namespace weir::cluster {
namespace {

// What libpq makes of it: what both programs understand must be the same.
std::map<std::string, std::string> parsed(const std::string& text) {
  std::map<std::string, std::string> values;
  PQconninfoOption* options = PQconninfoParse(text.c_str(), nullptr);
  EXPECT_NE(options, nullptr) << text;
  for (const PQconninfoOption* option = options; option != nullptr && option->keyword != nullptr;
       ++option) {
    if (option->val != nullptr) values[option->keyword] = option->val;
  }
  PQconninfoFree(options);
  return values;
}

TEST(Conninfo, only_the_address_changes) {
  for (const std::string text : {
           "host=old port=5432 user=repl",
           R"(password='a\'b\\c d' user = repl host='old' port=1)",
           R"(password=a\ b\'c user=repl)",
           "user=repl password='' host=old",
           "  host = 'old'  hostaddr=10.0.0.1 user='the repl'  ",
           "host=a,b,c port=1,2,3 target_session_attrs=read-write user=repl",
           "postgresql://repl:p%40ss%20w@old:5433/postgres?sslmode=require&application_name=n1",
           "postgres://repl@/?host=/tmp&port=99",
           "",
       }) {
    const auto changed = with_sender(text, "new.example", 6000);
    ASSERT_TRUE(changed) << text;
    auto expected = parsed(text);
    expected.erase("hostaddr");
    expected["host"] = "new.example";
    expected["port"] = "6000";
    EXPECT_EQ(parsed(*changed), expected) << *changed;
  }
}

TEST(Conninfo, options_of_other_releases_are_kept) {
  EXPECT_EQ(with_sender("user=r host=a sslnegotiation=direct future='x y'", "b", 1).value(),
            "host=b port=1 user=r sslnegotiation=direct future='x y'");
}

TEST(Conninfo, a_directory_with_blanks) {
  EXPECT_EQ(parsed(with_sender("user=r", "/a dir/it's", 1).value()).at("host"), "/a dir/it's");
}

TEST(Conninfo, a_second_change_adds_nothing) {
  const std::string once = with_sender("host=a hostaddr=1.2.3.4 user=r", "b", 1).value();
  EXPECT_EQ(with_sender(once, "b", 1).value(), once);
}

TEST(Conninfo, who_is_followed) {
  const auto sender = [](const char* text) { return sender_in(text).value(); };
  EXPECT_EQ(sender("host=a port=1"), (SenderAddress{"a", "1"}));
  EXPECT_EQ(sender("hostaddr=10.0.0.1"), (SenderAddress{"10.0.0.1", ""}));
  EXPECT_EQ(sender("host=a hostaddr=10.0.0.1"), (SenderAddress{"a", ""}));
  EXPECT_EQ(sender("host=a host=b"), (SenderAddress{"b", ""}));
  EXPECT_EQ(sender("postgresql://u@h:7/"), (SenderAddress{"h", "7"}));
  EXPECT_EQ(sender(""), SenderAddress{});
}

TEST(Conninfo, what_is_none_is_refused_and_not_shown) {
  for (const char* text :
       {"host", "host=a password='secret", "=x", "host=a secret", "postgresql://u:secret@[h/"}) {
    const auto changed = with_sender(text, "b", 1);
    ASSERT_FALSE(changed) << text;
    EXPECT_EQ(changed.error().one_line().find("secret"), std::string::npos);
    EXPECT_FALSE(sender_in(text)) << text;
  }
}

} // namespace
} // namespace weir::cluster
