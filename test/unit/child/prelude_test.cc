#include "child/protocol/prelude.h"

#include <gtest/gtest.h>

#include <string>

namespace weir::child {
namespace {

using namespace std::string_literals;
using enum PreludeAnswers::Outcome;

std::string message(char tag, const std::string& body = {}) {
  const std::size_t length = body.size() + 4;
  return std::string{tag, 0, 0, static_cast<char>(length >> 8U), static_cast<char>(length)} + body;
}

const std::string kSet = message('1') + message('2') + message('C', "SET\0"s);
const std::string kClients = message('1') + message('3') + message('Z', "I");

TEST(PreludeAnswers, wherever_the_bytes_are_split) {
  const struct {
    std::string own;
    std::string rest;
    PreludeAnswers::Outcome outcome;
  } rows[] = {
      {kSet + message('3'), kClients, Done},
      {kSet + message('D', std::string(300, '3')) + message('N', "E\0\0"s) + message('3'), kClients,
       Done},
      {kSet + kSet, "", Pending},
      {kSet, message('E', "C42704\0\0"s), Refused},
      {"", message('E', "C57P01\0\0"s), Refused},
      {"", message('E', "SFATAL\0C08P01\0Mserver conn crashed?\0\0"s), Lost},
      {kSet, message('Z', "I"), Invalid},
      {kSet, message('T', "\0\0"s), Invalid},
      {kSet, "D\0\0\0\1"s, Invalid},
  };
  for (const auto& row : rows) {
    const std::string all = row.own + row.rest;
    for (std::size_t cut = 0; cut <= all.size(); ++cut) {
      PreludeAnswers answers;
      ReportedParameters parameters;
      PreludeAnswers::Step step = answers.read(as_bytes(all).first(cut), parameters);
      std::size_t taken = step.taken;
      if (step.outcome == Pending) {
        step = answers.read(as_bytes(all).subspan(taken), parameters);
        taken += step.taken;
      }
      ASSERT_EQ(step.outcome, row.outcome) << "row " << &row - rows << ", cut " << cut;
      ASSERT_EQ(taken, row.own.size()) << "row " << &row - rows << ", cut " << cut;
    }
  }
}

// As servers before PostgreSQL 14 do.
TEST(PreludeAnswers, notes_what_is_reported_at_once) {
  ReportedParameters parameters;
  const std::string all = message('S', "TimeZone\0UTC\0"s) + kSet + message('3');
  ASSERT_EQ(PreludeAnswers().read(as_bytes(all), parameters).outcome, Done);
  ASSERT_EQ(parameters.size(), 1U);
  EXPECT_EQ(parameters.find("TimeZone")->second, "UTC");
}

} // namespace
} // namespace weir::child
