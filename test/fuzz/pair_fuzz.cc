// What a sibling asks and answers of a (database, user): the first byte tells which. Either is
// within bounds and the same when it is encoded and decoded again, or nothing.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>

#include "child/login/pair_messages.h"
#include "child/protocol/reported_parameters.h"
#include "common/base/check.h"

namespace {

using namespace weir; // NOLINT: a program of its own

void check_question(Bytes bytes) {
  const auto question = child::decode_question(bytes);
  if (!question) return;
  WEIR_CHECK(question->asker >= 0 && !question->database.empty() && !question->user.empty());
  const auto again = child::decode_question(as_bytes(child::encode_question(*question)));
  WEIR_CHECK(again.has_value() && *again == *question);
}

void check_answer(Bytes bytes) {
  const auto answer = child::decode_answer(bytes);
  if (!answer) return;
  const auto may_be_told = [](const auto& parameter) {
    return !parameter.first.empty() &&
           (parameter.first + parameter.second).find('\0') == std::string::npos;
  };
  WEIR_CHECK(std::all_of(answer->startup_set.begin(), answer->startup_set.end(), may_be_told));
  WEIR_CHECK(answer->startup_set.size() <= child::ReportedParameters::kMaxNames);
  WEIR_CHECK(!answer->pair || (!answer->pair->parameters.empty()));
  WEIR_CHECK(!answer->pair || std::all_of(answer->pair->parameters.begin(),
                                          answer->pair->parameters.end(), may_be_told));
  const auto again = child::decode_answer(as_bytes(child::encode_answer(*answer)));
  WEIR_CHECK(again.has_value() && *again == *answer);
}

} // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  if (size == 0) return 0;
  const Bytes bytes(reinterpret_cast<const std::byte*>(data) + 1, size - 1);
  if (data[0] == 'Q') {
    check_question(bytes);
  } else {
    check_answer(bytes);
  }
  return 0;
}
