#include "child/protocol/ignored_replies.h"

#include <gtest/gtest.h>

#include <optional>

namespace weir::child {
namespace {

using namespace std::string_literals;

std::string framed(char tag, const std::string& body) {
  return std::string{tag, 0, 0, 0, static_cast<char>(body.size() + 4)} + body;
}

std::string with_severity(char tag, const std::string& severity) {
  return framed(tag, "S" + severity + "\0V"s + severity + "\0C57P01\0Mtext\0\0"s);
}

// What the user gets if the bytes arrive in pieces of that size.
std::optional<std::string> filtered(std::uint32_t outstanding, const std::string& bytes,
                                    std::size_t piece) {
  IgnoredReplies replies(outstanding);
  std::string kept;
  for (std::size_t at = 0; at < bytes.size(); at += piece) {
    if (!replies.filter(as_bytes(std::string_view(bytes).substr(at, piece)), kept))
      return std::nullopt;
  }
  return kept;
}

TEST(IgnoredReplies, OnlyTheRepliesToTheEndOfTheTransactionAreRemoved) {
  const std::string tag = framed('C', "COMMIT\0"s);
  const std::string end = tag + framed('Z', "I");
  const std::string notification = framed('A', "1234a\0\0"s);
  const std::string fatal = with_severity('E', "FATAL");
  const std::string warning = with_severity('N', "WARNING");
  struct Case {
    std::uint32_t outstanding;
    std::string received;
    std::optional<std::string> kept;
  };
  const std::vector<Case> cases = {
      {0, end, end},
      {1, end, ""},
      {1, end + end, end},
      {2, end + end + "T", "T"},
      {1, framed('1', "") + framed('2', "") + framed('n', "") + end, ""},
      {1, tag + notification + framed('Z', "I"), notification},
      {1, with_severity('N', "LOG") + warning + end, warning},
      {1, fatal, fatal},
      {1, with_severity('E', "ERROR") + framed('Z', "I"), std::nullopt},
      {1, tag + framed('Z', "T"), std::nullopt},
      {1, framed('D', "\0\0"s), std::nullopt},
  };
  for (std::size_t i = 0; i < cases.size(); ++i) {
    for (const std::size_t piece : {1U, 7U, 1000U})
      EXPECT_EQ(filtered(cases[i].outstanding, cases[i].received, piece), cases[i].kept) << i;
  }
}

} // namespace
} // namespace weir::child
