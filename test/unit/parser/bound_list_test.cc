#include "parser/settings/bound_list.h"

#include <gtest/gtest.h>

namespace weir::parser {
namespace {

using namespace std::string_view_literals;
using List = SetConfigCall::List;

std::string listed(List list, std::string_view names, std::string_view values = {}) {
  const auto calls = read_bound_list(list, names, values);
  if (!calls) return "unknown";
  std::string text;
  for (const SetConfigCall& call : *calls)
    text += call.name.value.value_or("?") + "=" + call.value.value.value_or("?") + ";";
  return text;
}

TEST(BoundList, AnObjectHasTheOrderOfItsType) {
  const char* const object = R"({"app.b": "\"", "role": "r", "app.a": ""})";
  EXPECT_EQ(listed(List::JsonObject, object), "app.b=\";role=r;app.a=;");
  EXPECT_EQ(listed(List::JsonbObject, object), "role=r;app.a=;app.b=\";");
  EXPECT_EQ(listed(List::JsonbObject, std::string("\1") + object), "role=r;app.a=;app.b=\";");
}

TEST(BoundList, AnObjectNeedsDistinctKeysAndStrings) {
  for (const char* object : {R"({"a.b": "1", "a.b": "2"})", R"({"a.b": 1})", R"({"a.b": null})",
                             R"({"a.b": ["x"]})", R"({"a.b": "\u0041"})", "[]", "{", ""})
    EXPECT_EQ(listed(List::JsonObject, object), "unknown") << object;
}

TEST(BoundList, ArraysInTextFormat) {
  EXPECT_EQ(listed(List::Arrays, "{}", "{}"), "");
  EXPECT_EQ(listed(List::Arrays, R"({a.b,"c.d",e.f})", R"({"NULL","x\"\\ ,}",""})"),
            R"(a.b=NULL;c.d=x"\ ,};e.f=;)");
  for (const char* values : {"{nUll}", "{ a}", "{a }", "{a\\b}", "{{a}}", "{a,b}", "{}", "{a}x",
                             "[2:2]={a}", "{\"a", "{\"a\\", "{a,}", "{\xe9}", ""})
    EXPECT_EQ(listed(List::Arrays, "{a.b}", values), "unknown") << values;
}

TEST(BoundList, ArraysInBinaryFormat) {
  const std::string header("\0\0\0\1\0\0\0\0\0\0\0\31\0\0\0\1\0\0\0\1"sv);
  const auto with = [&](std::string_view element) {
    return listed(List::Arrays, "{a.b}", header + std::string(element));
  };
  EXPECT_EQ(with("\0\0\0\2{\\"sv), "a.b={\\;");
  for (const auto element : {"\377\377\377\377"sv, "\0\0\0\2x"sv, "\0\0\0\1xy"sv, "\0\0\0\1\0"sv})
    EXPECT_EQ(with(element), "unknown");
  EXPECT_EQ(listed(List::Arrays, "\0\0\0\0\0\0\0\0\0\0\0\31"sv, "{}"), "");
}

} // namespace
} // namespace weir::parser
