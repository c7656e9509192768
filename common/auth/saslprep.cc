#include "common/auth/saslprep.h"

#include <stringprep.h>

#include <cstdlib>
#include <memory>
#include <utility>

#include "common/base/ascii.h"
#include "common/base/text.h"

namespace weir::auth {
namespace {

// libidn looks for forbidden characters after normalization, and PostgreSQL before it. Only these
// two are normalized to permitted ones.
bool has_forbidden_tone_mark(std::string_view text) {
  return text.find("\u0340") != std::string_view::npos ||
         text.find("\u0341") != std::string_view::npos;
}

// libidn has the tables of Unicode 3.2, and PostgreSQL also has Unicode's Corrigendum 4.
std::string with_corrected_ideographs(std::string text) {
  constexpr std::pair<std::string_view, std::string_view> kCorrections[] = {
      {"\U0002F868", "\u36FC"},
      {"\U0002F874", "\u5F53"},
      {"\U0002F91F", "\U000243AB"},
      {"\U0002F95F", "\u7AEE"},
      {"\U0002F9BF", "\u45D7"}};
  for (const auto& [from, to] : kCorrections) text = with_replaced(std::move(text), from, to);
  return text;
}

} // namespace

std::string saslprep(std::string_view password) {
  std::string text(password);
  if (text.size() > kMaxSaslprepInput || is_ascii(text) || has_forbidden_tone_mark(text))
    return text;
  char* prepared = nullptr;
  if (stringprep_profile(with_corrected_ideographs(text).c_str(), &prepared, "SASLprep",
                         STRINGPREP_NO_UNASSIGNED) != STRINGPREP_OK)
    return text;
  const std::unique_ptr<char, decltype(&std::free)> owned(prepared, &std::free);
  if (*owned != '\0') text = owned.get();
  return text;
}

} // namespace weir::auth
