#include "parser/names.h"

#include <algorithm>
#include <array>
#include <cstring>

#include "common/base/text.h"

namespace weir::parser {
namespace {

constexpr std::size_t kMaxDateText = 128; // the server refuses longer dates

template <std::size_t N>
bool in(const std::array<std::string_view, N>& table, std::string_view name) {
  return std::find(table.begin(), table.end(), name) != table.end();
}

bool is_date_word(std::string_view word) {
  switch (lower(word.front())) {
  case 'n': return is_same_word(word, "now");
  case 't': return is_same_word(word, "today") || is_same_word(word, "tomorrow");
  case 'y': return is_same_word(word, "yesterday");
  default: return false;
  }
}

} // namespace

bool is_now_like(std::string_view function) {
  static constexpr std::array<std::string_view, 19> kNames = {"now",
                                                              "transaction_timestamp",
                                                              "statement_timestamp",
                                                              "age",
                                                              "timeofday",
                                                              "clock_timestamp",
                                                              "txid_current",
                                                              "txid_current_if_assigned",
                                                              "txid_current_snapshot",
                                                              "txid_snapshot_xmin",
                                                              "txid_snapshot_xmax",
                                                              "txid_snapshot_xip",
                                                              "txid_visible_in_snapshot",
                                                              "pg_current_xact_id",
                                                              "pg_current_xact_id_if_assigned",
                                                              "pg_current_snapshot",
                                                              "pg_visible_in_snapshot",
                                                              "pg_backend_pid",
                                                              "pg_export_snapshot"};
  return in(kNames, function);
}

bool maps_rows_to_xml(std::string_view function) {
  static constexpr std::array<std::string_view, 5> kSources = {"cursor", "database", "query",
                                                               "schema", "table"};
  static constexpr std::array<std::string_view, 3> kResults = {"to_xml", "to_xmlschema",
                                                               "to_xml_and_xmlschema"};
  return in(kSources, take_until(function, '_')) && in(kResults, function);
}

bool literal_matters(std::string_view function) {
  static constexpr std::array<std::string_view, 13> kNames = {"set_config",
                                                              "current_setting",
                                                              "setseed",
                                                              "nextval",
                                                              "currval",
                                                              "setval",
                                                              "lastval",
                                                              "ts_stat",
                                                              "ts_rewrite",
                                                              "crosstab",
                                                              "connectby",
                                                              "pg_notify",
                                                              "pg_get_serial_sequence"};
  return in(kNames, function) || maps_rows_to_xml(function) || function.starts_with("dblink") ||
         function.starts_with("pg_advisory") || function.starts_with("pg_try_advisory") ||
         function.starts_with("to_reg");
}

bool runs_query_text(std::string_view function) {
  return function.starts_with("query_to_xml") || function.starts_with("crosstab") ||
         function == "ts_stat";
}

bool is_reg_type(std::string_view type) {
  static constexpr std::array<std::string_view, 11> kNames = {
      "regclass", "regproc",      "regprocedure", "regoper",       "regoperator", "regtype",
      "regrole",  "regnamespace", "regconfig",    "regdictionary", "regcollation"};
  return in(kNames, type);
}

bool has_date_word(std::string_view literal, std::size_t doubled) {
  if (literal.size() - doubled > kMaxDateText) return false;
  for (std::size_t end = 1; end <= literal.size(); ++end) {
    // Each of the words ends in one of two rare letters.
    const char last = static_cast<char>(literal[end - 1] | ('a' - 'A'));
    if ((last != 'w' && last != 'y') || (end < literal.size() && is_letter(literal[end]))) continue;
    std::size_t start = end - 1;
    while (start > 0 && is_letter(literal[start - 1])) --start;
    if (is_date_word(literal.substr(start, end - start))) return true;
  }
  return false;
}

bool is_pool_show(std::string_view name) {
  static constexpr std::array<std::string_view, 12> kNames = {
      "pgweir.last_lsn",    "pool_nodes",       "pool_failover",
      "pool_processes",     "pool_pools",       "pool_status",
      "pool_version",       "pool_cache",       "pool_health_check_stats",
      "pool_backend_stats", "pool_route_stats", "pool_watchdog"};
  return in(kNames, name);
}

bool is_transaction_setting(std::string_view parameter) {
  return parameter == "transaction_isolation" || parameter == "transaction_read_only" ||
         parameter == "transaction_deferrable";
}

bool same_everywhere(std::string_view parameter) {
  static constexpr std::array<std::string_view, 14> kNames = {
      "block_size",        "integer_datetimes",     "lc_collate",         "lc_ctype",
      "max_function_args", "max_identifier_length", "max_index_keys",     "segment_size",
      "server_encoding",   "server_version",        "server_version_num", "wal_block_size",
      "data_checksums",    "wal_segment_size",
  };
  return in(kNames, parameter);
}

bool contains_temp(std::string_view text) {
  constexpr std::string_view kBefore = "pg";
  constexpr std::string_view kAfter = "temp";
  if (text.size() <= kBefore.size() + kAfter.size()) return false;
  std::size_t from = kBefore.size();
  while (true) {
    const std::size_t at = text.find('_', from);
    if (at == std::string_view::npos) return false;
    if (is_same_word(text.substr(at + 1, kAfter.size()), kAfter) &&
        is_same_word(text.substr(at - kBefore.size(), kBefore.size()), kBefore)) {
      return true;
    }
    from = at + 1;
  }
}

} // namespace weir::parser
