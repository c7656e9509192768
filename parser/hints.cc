#include "parser/hints.h"

#include "common/base/ascii.h"
#include "common/base/number.h"
#include "common/base/text.h"
#include "parser/lexical.h"

namespace weir::parser {
namespace {

// COMMENT is what stands between the marks.
Hint read_hint(std::string_view comment) {
  constexpr std::string_view kPrefix = "pgweir:";
  constexpr std::string_view kNode = "node=";
  comment = trim_spaces(comment);
  if (is_same_word(comment, "no load balance")) return {Hint::Kind::NoLoadBalance};
  if (!is_same_word(comment.substr(0, kPrefix.size()), kPrefix)) return {};
  const std::string_view what = trim_spaces(comment.substr(kPrefix.size()));
  if (is_same_word(what, "primary")) return {Hint::Kind::Primary};
  if (is_same_word(what, "standby")) return {Hint::Kind::Standby};
  if (!is_same_word(what.substr(0, kNode.size()), kNode)) return {};
  const auto node = number_between(what.substr(kNode.size()), 0, kMaxHintNode);
  return node ? Hint{Hint::Kind::Node, *node} : Hint{};
}

} // namespace

Lead read_lead(std::string_view text) {
  Lead lead;
  while (lead.length < text.size()) {
    if (is_space(text[lead.length])) {
      ++lead.length;
      continue;
    }
    const std::string_view rest = text.substr(lead.length);
    bool closed = false;
    const std::size_t length = comment_length(rest, closed);
    if (length == 0) break;
    if (lead.hint.kind == Hint::Kind::None && closed && rest[0] == '/')
      lead.hint = read_hint(rest.substr(2, length - 4));
    lead.length += length;
  }
  return lead;
}

} // namespace weir::parser
