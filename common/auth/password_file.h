// The users of pool_passwd or auth_file. Every process has them, and a file can list hundreds of
// thousands, so a secret is kept as written until it is first needed. Not for several threads.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/auth/verifier.h"

namespace weir::auth {

class PasswordFile {
public:
  struct Entry {
    std::optional<Secret> secret;
    std::optional<Secret> untrimmed;
    std::string error; // why the secret could not be decrypted
  };

  std::string path;
  std::vector<std::string> warnings; // "file:line: cause", without secrets
  std::vector<std::string> faults;   // those of the warnings whose lines have no effect

  // Null if the user is not listed. It lives as long as this object, like the next two.
  const Entry* entry(std::string_view user) const;
  // The user's last non-empty secret; null if there is none or it cannot be decrypted.
  const Secret* find(std::string_view user) const;
  // An unquoted clear-text password that is followed by blanks is ambiguous. find() returns it
  // without them; this returns it with them, to try if a server refuses the former. Otherwise null.
  const Secret* find_untrimmed(std::string_view user) const;
  // True also if the user's secret is empty or cannot be decrypted.
  bool contains(std::string_view user) const { return record_of(user) != nullptr; }

  // The users are numbered in the order of their names.
  std::size_t size() const { return records_.size(); }
  bool empty() const { return records_.empty(); }
  std::string_view user(std::size_t index) const { return name_of(records_[index]); }
  // The kind of what find() returns for that user.
  std::optional<Secret::Kind> kind(std::size_t index) const { return records_[index].kind; }
  // Comments and blank lines aside.
  bool has_same_lines(const PasswordFile& other) const {
    return text_ == other.text_ && key_ == other.key_;
  }

private:
  friend PasswordFile parse_password_file(const std::string& path, std::string_view text,
                                          std::string_view key);
  struct Record {
    std::uint32_t offset = 0; // in text_
    std::uint32_t name_size = 0;
    int line = 0;
    std::optional<Secret::Kind> kind;
    bool is_empty = false; // its secret
  };
  std::string_view name_of(const Record& record) const {
    return {text_.data() + record.offset, record.name_size};
  }
  const Record* record_of(std::string_view user) const;
  // Sorts the records, and keeps one for each user. Returns the lines that repeat a user.
  std::vector<int> merge_records();

  std::string text_; // for each line: the name, a quote or else a colon, the secret and a NUL
  std::string key_;
  std::vector<Record> records_;
  mutable std::map<std::uint32_t, Entry> decoded_; // by offset
};

// `key` decrypts AES secrets; `path` is used in messages. Bad lines are skipped with a warning, so
// no content is an error.
PasswordFile parse_password_file(const std::string& path, std::string_view text,
                                 std::string_view key);

} // namespace weir::auth
