#include "tools/rejoin/tls_copies.h"

#include <unistd.h>

#include "tools/rejoin/machine.h"
#include "tools/rejoin/report.h"

namespace weir::rejoin {

TlsCopies::TlsCopies(const std::string& conninfo) {
  const Settings login = parse_conninfo(conninfo).value_or(Settings{});
  for (const char* keyword : kTlsFileKeywords) {
    const fs::path path = value_of(login, keyword);
    std::error_code ignored;
    if (path.is_absolute() && fs::is_regular_file(path, ignored))
      copies_[keyword].text = read_text(path);
  }
}

Settings TlsCopies::apply(Settings login) {
  for (auto& [keyword, copy] : copies_) {
    std::string& path = login[keyword];
    if (copy.text.empty() || ::eaccess(path.c_str(), R_OK) == 0) continue;
    if (!copy.file) {
      say("warning: the server's user may not read {}, so this server cannot become a standby. "
          "Run pgweir prepare --overwrite again",
          path);
      if (auto file = security::MemoryFile::create(copy.text)) copy.file = *std::move(file);
    }
    if (copy.file) path = copy.file->path();
  }
  return login;
}

} // namespace weir::rejoin
