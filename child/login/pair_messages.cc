#include "child/login/pair_messages.h"

#include <algorithm>

#include "child/protocol/reported_parameters.h"
#include "child/state/record_fields.h"

namespace weir::child {
namespace {

using namespace record; // NOLINT: they are this file's vocabulary

template <typename Codec, typename Question>
void question_fields(Codec& codec, Question& question) {
  field(codec, question.asker);
  field(codec, question.number);
  for (auto* text : {&question.database, &question.user, &question.startup_set})
    field(codec, *text);
}

template <typename Codec, typename Answer> void answer_fields(Codec& codec, Answer& answer) {
  field(codec, answer.number);
  optional_pair(codec, answer.pair);
  field(codec, answer.oldest_change);
  field(codec, answer.has_startup_set);
  list(codec, answer.startup_set, kPair);
}

// As they go to clients in ParameterStatus, where a zero byte ends a text.
bool may_be_told(const SessionSnapshot::Parameters& parameters) {
  const auto sound = [](const auto& parameter) {
    return is_name(parameter.first) && parameter.second.find('\0') == std::string::npos;
  };
  return parameters.size() <= ReportedParameters::kMaxNames &&
         std::all_of(parameters.begin(), parameters.end(), sound);
}

} // namespace

std::string encode_question(const PairQuestion& question) {
  std::string out;
  Writer writer(out);
  question_fields(writer, question);
  return out;
}

std::string encode_answer(const PairAnswer& answer) {
  std::string out;
  Writer writer(out);
  answer_fields(writer, answer);
  return out;
}

std::optional<PairQuestion> decode_question(Bytes bytes) {
  Reader reader(bytes);
  PairQuestion question;
  question_fields(reader, question);
  if (!reader.done() || question.asker < 0 || !is_name(question.database) ||
      !is_name(question.user))
    return std::nullopt;
  return question;
}

std::optional<PairAnswer> decode_answer(Bytes bytes) {
  Reader reader(bytes);
  PairAnswer answer;
  answer_fields(reader, answer);
  if (!reader.done() || !may_be_told(answer.startup_set)) return std::nullopt;
  // Who knows the pair knows these two.
  if (answer.pair && answer.pair->parameters.empty()) return std::nullopt;
  if (answer.pair && !may_be_told(answer.pair->parameters)) return std::nullopt;
  return answer;
}

} // namespace weir::child
