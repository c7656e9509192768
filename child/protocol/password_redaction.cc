#include "child/protocol/password_redaction.h"

#include <algorithm>
#include <string>

#include "common/base/ascii.h"

namespace weir::child {

std::string_view before_password(std::string_view sql) {
  constexpr std::string_view kWord = "password";
  const std::string text = lower(sql);
  std::size_t at = std::min(text.find("create"), text.find("alter"));
  while ((at = text.find(kWord, at)) != std::string::npos) {
    at += kWord.size();
    const std::string_view rest =
        std::string_view(text).substr(std::min(text.find_first_not_of(" \t\r\n", at), text.size()));
    for (const std::string_view start : {"'", "e'", "u&'", "$", "=", "%l"}) {
      if (rest.starts_with(start)) return sql.substr(0, at);
    }
  }
  return sql;
}

} // namespace weir::child
