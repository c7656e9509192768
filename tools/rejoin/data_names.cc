#include "tools/rejoin/data_names.h"

#include <fmt/format.h>
#include <re2/re2.h>

namespace weir::rejoin {

bool is_postgres_path(const std::string& path) {
  // A file name can have any bytes, including line breaks.
  static const RE2 kOwn(
      "(?s)[^/]+"
      "|(base|pg_tblspc)/[0-9]+|pg_tblspc/[0-9]+/.*|base/pgsql_tmp(/.*)?"
      "|(global|base/[0-9]+)/((t[0-9]+_)?[0-9]+(_[a-z]+)?([.][0-9]+)?"
      "|PG_VERSION|pg_control|pg_filenode[.]map([.]tmp)?|pg_internal[.]init([.][0-9]+)?)"
      "|pg_wal/([0-9A-F]{24}([.]partial|[.][0-9A-F]{8}[.]backup)?|[0-9A-F]{8}[.]history"
      "|(archive_status|summaries)(/.*)?|xlogtemp[.][0-9]+|RECOVERYXLOG|RECOVERYHISTORY)"
      "|pg_(commit_ts|notify|serial|subtrans|twophase|xact)/[0-9A-F]+"
      "|pg_multixact/(members|offsets)(/[0-9A-F]+)?"
      // Extensions and users choose the names in these.
      "|pg_(dynshmem|logical|replslot|snapshots|stat)/.*",
      RE2::Latin1);
  return RE2::FullMatch(path, kOwn);
}

bool is_tablespace_directory(const std::string& name, int version) {
  return RE2::FullMatch(
      name, fmt::format("PG_{}_[0-9]+", version == 0 ? "[0-9]+" : std::to_string(version)));
}

} // namespace weir::rejoin
