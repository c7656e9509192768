#include "common/auth/pcp_users.h"

#include <fmt/format.h>

#include <map>

#include "common/auth/md5_password.h"
#include "common/base/ascii.h"
#include "common/base/text_lines.h"

namespace weir::auth {
namespace {

struct PcpLine {
  std::string_view user;
  std::string hash; // as written, in lower case
  bool has_valid_hash() const { return is_md5_hash("md5" + hash); }
};

std::optional<PcpLine> split_pcp_line(std::string_view line) {
  line = without_trailing_blanks(line);
  const std::size_t colon = line.rfind(':');
  if (line.starts_with('#') || colon == std::string_view::npos) return std::nullopt;
  return PcpLine{line.substr(0, colon), lower(line.substr(colon + 1))};
}

// Empty if the line is valid.
std::string_view fault_of(const std::optional<PcpLine>& line) {
  if (!line) return "it has no colon; write USER:HASH";
  if (line->user.empty()) return "it has no user name before the colon";
  if (line->user != trim_spaces(line->user)) return "the user name begins or ends with a space";
  if (line->has_valid_hash()) return {};
  if (line->hash.find_first_of("\"'") != std::string::npos) return "the hash must not be quoted";
  if (line->hash.find('#') != std::string::npos) return "a comment must be on a line of its own";
  return "the text after the colon must be 32 hexadecimal digits, as pg_md5 prints them";
}

} // namespace

std::optional<std::string> pcp_hash_of(std::string_view text, std::string_view user) {
  for (const std::string_view written : text_lines(text)) {
    const std::optional<PcpLine> line = split_pcp_line(written);
    if (line && line->user == user)
      return line->has_valid_hash() ? std::optional(line->hash) : std::nullopt;
  }
  return std::nullopt;
}

std::vector<std::string> pcp_file_warnings(std::string_view text, std::string_view path) {
  constexpr std::size_t kMostWarnings = 100;
  std::vector<std::string> warnings;
  std::map<std::string_view, std::pair<int, std::string>> first_lines; // number and hash, by user
  int number = 0;
  for (const std::string_view written : text_lines(text)) {
    ++number;
    const std::string_view content = trim_spaces(written);
    if (content.empty() || content.starts_with('#')) continue;
    const std::optional<PcpLine> line = split_pcp_line(written);
    std::string fault(fault_of(line));
    if (line) {
      const auto& [first, hash] =
          first_lines.try_emplace(line->user, number, line->hash).first->second;
      if (fault.empty() && hash != line->hash)
        fault = fmt::format("line {} has the same user, and only the first one counts", first);
    }
    if (!fault.empty() && warnings.size() < kMostWarnings)
      warnings.push_back(
          fmt::format("{}:{}: no PCP login can use this line: {}", path, number, fault));
  }
  return warnings;
}

} // namespace weir::auth
