// The entries of a TableSet. A bare name stands for the tables of that name in all schemas.
#pragma once

#include <string>
#include <string_view>

#include "analysis/table_set.h"

namespace weir::lb {

// The table of that name in one schema. An empty schema means "some schema": in the lists of a
// shmem::Reach it marks a table that may be outside the schema of the object.
inline std::string table_in_schema(std::string_view table, std::string_view schema) {
  return std::string(table).append(1, '\0').append(schema); // no identifier contains a zero byte
}

inline std::string_view bare_name(std::string_view entry) {
  return entry.substr(0, entry.find('\0'));
}

inline bool has_schema(std::string_view entry) {
  return entry.find('\0') != std::string_view::npos;
}

inline TableSet in_all_schemas(const TableSet& tables) {
  TableSet result;
  if (tables.all()) result.add_all();
  for (const std::string& entry : tables.names()) result.add(bare_name(entry));
  return result;
}

} // namespace weir::lb
