// The text of pcp.conf. It is read at each login, so a change needs no reload.
#pragma once

#include <string>
#include <utility>

namespace weir::pcp {

class UserFile {
public:
  explicit UserFile(std::string text) : text_(std::move(text)) {}

  // A missing file has no users. One that cannot be read keeps those that it had. Both are logged.
  const std::string& read(const std::string& path);

private:
  std::string text_;
};

} // namespace weir::pcp
