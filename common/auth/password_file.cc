#include "common/auth/password_file.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/base/ascii.h"
#include "common/base/text_lines.h"
#include "common/config/syntax/userlist.h"

namespace weir::auth {
namespace {

PasswordFile::Entry decode_entry(const config::UserListEntry& line, std::string_view key) {
  PasswordFile::Entry entry;
  const std::string_view text = line.quoted ? line.secret : without_trailing_blanks(line.secret);
  if (text.empty()) return entry;
  auto secret = Secret::parse(text, key);
  if (!secret) {
    entry.error = secret.error().one_line();
    return entry;
  }
  if (text != line.secret && secret->kind() == Secret::Kind::Plain && !text.starts_with("AES"))
    entry.untrimmed = Secret::from_stored(line.secret);
  entry.secret = std::move(*secret);
  return entry;
}

// Why a line may not mean what its author intended; empty if there is no such reason.
std::string entry_warning(const config::UserListEntry& line, const PasswordFile::Entry& entry) {
  if (!entry.error.empty())
    return "the secret of user \"" + line.user + "\" cannot be used: " + entry.error;
  if (entry.untrimmed)
    return R"(blanks follow the password; if they belong to it, write the line as "user" "password")";
  if (!entry.secret) return {};
  if (entry.secret->kind() == Secret::Kind::Plain && line.secret.starts_with("SCRAM-SHA-256$"))
    return "the SCRAM verifier is malformed and counts as a clear-text password";
  if (line.quoted) return {};
  if (line.secret.find(" #") != std::string::npos || line.secret.find("\t#") != std::string::npos ||
      (line.secret.starts_with('"') && line.secret.ends_with('"')))
    return "quotes and comments after the colon are part of the password";
  if (is_space(line.user.front()) || is_space(line.user.back()) || is_space(line.secret.front()))
    return "blanks at the start of the line or around the colon are part of the name or password";
  return {};
}

} // namespace

const PasswordFile::Record* PasswordFile::record_of(std::string_view user) const {
  const auto found = std::ranges::lower_bound(records_, user, {},
                                              [this](const Record& one) { return name_of(one); });
  return found != records_.end() && name_of(*found) == user ? &*found : nullptr;
}

const PasswordFile::Entry* PasswordFile::entry(std::string_view user) const {
  const Record* record = record_of(user);
  if (record == nullptr) return nullptr;
  const auto [decoded, is_new] = decoded_.try_emplace(record->offset);
  if (is_new) {
    const char* separator = text_.data() + record->offset + record->name_size;
    decoded->second = decode_entry({record->line, {}, separator + 1, *separator == '"'}, key_);
  }
  return &decoded->second;
}

const Secret* PasswordFile::find(std::string_view user) const {
  const Entry* found = entry(user);
  return found != nullptr && found->secret ? &*found->secret : nullptr;
}

const Secret* PasswordFile::find_untrimmed(std::string_view user) const {
  const Entry* found = entry(user);
  return found != nullptr && found->untrimmed ? &*found->untrimmed : nullptr;
}

std::vector<int> PasswordFile::merge_records() {
  std::ranges::stable_sort(records_, {}, [this](const Record& one) { return name_of(one); });
  std::vector<int> repeated;
  std::size_t kept = 0;
  for (const Record& record : records_) {
    if (kept == 0 || name_of(records_[kept - 1]) != name_of(record)) {
      records_[kept++] = record;
      continue;
    }
    repeated.push_back(record.line);
    if (!record.is_empty) records_[kept - 1] = record;
  }
  records_.resize(kept);
  return repeated;
}

PasswordFile parse_password_file(const std::string& path, std::string_view text,
                                 std::string_view key) {
  PasswordFile file;
  file.path = path;
  file.key_ = key;
  file.text_.reserve(text.size() + 1);
  std::vector<config::UserListError> unusable;
  std::vector<config::UserListError> doubts;
  const auto errors = config::scan_userlist(text, [&](const config::UserListEntry& line) {
    const PasswordFile::Entry entry = decode_entry(line, key);
    if (std::string cause = entry_warning(line, entry); !cause.empty())
      doubts.push_back({line.line, std::move(cause)});
    if (!entry.error.empty()) unusable.push_back(doubts.back());
    file.records_.push_back(
        {.offset = static_cast<std::uint32_t>(file.text_.size()),
         .name_size = static_cast<std::uint32_t>(line.user.size()),
         .line = line.line,
         .kind = entry.secret ? std::optional(entry.secret->kind()) : std::nullopt,
         .is_empty = !entry.secret && entry.error.empty()});
    file.text_.append(line.user).append(1, line.quoted ? '"' : ':').append(line.secret) += '\0';
  });
  for (const int line : file.merge_records())
    doubts.push_back(
        {line, "the user is listed more than once; the last non-empty secret applies"});
  std::ranges::stable_sort(doubts, {}, &config::UserListError::line);

  const auto report = [&path](const auto& causes, std::vector<std::string>& out) {
    for (const auto& [line, cause] : causes)
      out.push_back(fmt::format("{}:{}: {}", path, line, cause));
  };
  report(errors, file.warnings);
  report(doubts, file.warnings);
  report(errors, file.faults);
  report(unusable, file.faults);
  return file;
}

} // namespace weir::auth
