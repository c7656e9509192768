#include "common/config/redirect.h"

#include <fmt/format.h>

#include <utility>

#include "common/base/ascii.h"
#include "common/base/number.h"
#include "common/base/text.h"

namespace weir::config {
namespace {

constexpr int kLastNode = 127;

template <typename... Args>
std::unexpected<Error> bad_redirect(fmt::format_string<Args...> format, Args&&... args) {
  return invalid_setting(fmt::format(format, std::forward<Args>(args)...));
}

} // namespace

Result<RedirectEntry> parse_redirect(std::string_view text) {
  const std::size_t colon = text.rfind(':');
  if (colon == std::string_view::npos) {
    return bad_redirect("\"{}\" has no colon; expected name:node or name:node(ratio)", text);
  }
  Redirect redirect{Redirect::To::Primary};
  const std::string_view name = trim_spaces(text.substr(0, colon));
  std::string_view node = trim_spaces(text.substr(colon + 1));
  if (name.empty()) return bad_redirect("\"{}\" has no name before the colon", text);
  if (node.ends_with(')')) {
    const std::size_t open = node.find('(');
    if (open == std::string_view::npos)
      return bad_redirect("\"{}\" has no opening parenthesis", text);
    const std::string_view ratio = trim_spaces(node.substr(open + 1, node.size() - open - 2));
    redirect.ratio = number_between(ratio, 0.0, 1.0).value_or(-1);
    if (redirect.ratio < 0) {
      return bad_redirect("\"{}\" in \"{}\" is not a valid ratio (a number from 0 to 1)", ratio,
                          text);
    }
    node = trim_spaces(node.substr(0, open));
  }
  if (is_same_word(node, "standby")) {
    redirect.to = Redirect::To::Standby;
  } else if (const auto number = number_between(node, 0, kLastNode)) {
    redirect.to = Redirect::To::Node;
    redirect.node = *number;
  } else if (!is_same_word(node, "primary")) {
    return bad_redirect(
        "\"{}\" in \"{}\" is not a valid node (primary, standby or a number from 0 to {})", node,
        text, kLastNode);
  }
  const Result<Pattern> pattern = Pattern::compile(name);
  if (!pattern) {
    return bad_redirect("\"{}\" in \"{}\" is not a valid regular expression: {}", name, text,
                        pattern.error().message);
  }
  return RedirectEntry{*pattern, redirect};
}

} // namespace weir::config
