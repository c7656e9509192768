#include "cli/rejoin/data_names.h"

#include <fmt/format.h>
#include <regex.h>

#include "common/base/check.h"

namespace weir::rejoin {
namespace {

class NamePattern {
public:
  explicit NamePattern(const std::string& pattern) {
    const int error =
        ::regcomp(&compiled_, ("^(" + pattern + ")$").c_str(), REG_EXTENDED | REG_NOSUB);
    WEIR_CHECK(error == 0);
  }
  NamePattern(const NamePattern&) = delete;
  NamePattern(NamePattern&&) = delete;
  NamePattern& operator=(const NamePattern&) = delete;
  NamePattern& operator=(NamePattern&&) = delete;
  ~NamePattern() { ::regfree(&compiled_); }

  bool matches(const std::string& name) const {
    return ::regexec(&compiled_, name.c_str(), 0, nullptr, 0) == 0;
  }

private:
  regex_t compiled_{};
};

} // namespace

bool is_postgres_path(const std::string& path) {
  static const NamePattern kOwn(
      "[^/]+"
      "|(base|pg_tblspc)/[0-9]+|pg_tblspc/[0-9]+/.*|base/pgsql_tmp(/.*)?"
      "|(global|base/[0-9]+)/((t[0-9]+_)?[0-9]+(_[a-z]+)?([.][0-9]+)?"
      "|PG_VERSION|pg_control|pg_filenode[.]map([.]tmp)?|pg_internal[.]init([.][0-9]+)?)"
      "|pg_wal/([0-9A-F]{24}([.]partial|[.][0-9A-F]{8}[.]backup)?|[0-9A-F]{8}[.]history"
      "|(archive_status|summaries)(/.*)?|xlogtemp[.][0-9]+|RECOVERYXLOG|RECOVERYHISTORY)"
      "|pg_(commit_ts|notify|serial|subtrans|twophase|xact)/[0-9A-F]+"
      "|pg_multixact/(members|offsets)(/[0-9A-F]+)?"
      // Extensions and users choose the names in these.
      "|pg_(dynshmem|logical|replslot|snapshots|stat)/.*");
  return kOwn.matches(path);
}

bool is_tablespace_directory(const std::string& name, int version) {
  return NamePattern(fmt::format("PG_{}_[0-9]+", version == 0 ? "[0-9]+" : std::to_string(version)))
      .matches(name);
}

} // namespace weir::rejoin
