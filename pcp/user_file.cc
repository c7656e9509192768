#include "pcp/user_file.h"

#include "common/base/log.h"
#include "common/security/inputs.h"

namespace weir::pcp {

const std::string& UserFile::read(const std::string& path) {
  security::Inputs inputs;
  if (Result<std::string> text = inputs.file(path)) {
    text_ = *std::move(text);
  } else if (inputs.is_missing(path)) {
    text_.clear();
    log::warning("PCP: all logins will fail, because the password file \"{}\" does not exist",
                 path);
  } else {
    log::warning("PCP: cannot read \"{}\": {}; its previous entries stay in effect", path,
                 text.error().message);
  }
  return text_;
}

} // namespace weir::pcp
