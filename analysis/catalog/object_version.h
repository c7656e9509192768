// Versions of catalog objects: a hash of the catalog rows that a fact was derived from. Comparing
// them detects DDL that pgweir has not seen. The query reads the catalogs by index, so its cost
// depends only on the objects that it is asked for. VACUUM, ANALYZE, TRUNCATE and temporary objects
// do not change a version, and a physical standby has the same versions as its primary. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "analysis/catalog/catalog_query.h"

namespace weir::lb {

// One request of a lookup, and the version of its answer.
struct ObjectVersion {
  // Has the object's name even if it has an OID. Facts that depend on it list that name.
  CatalogRequest request;
  std::int64_t version = 0;
  std::uint32_t objects = 0; // the user-defined ones in the answer: a measure of the query's cost
  bool affects_reads = false;
  bool operator==(const ObjectVersion&) const = default;
};

// An expression on the catalog row `x`. A request's version is the sum over its rows.
std::string row_version(ObjectKind kind);
// One statement. It needs the settings of a lookup, or those of version_settings().
std::string version_query(std::span<const CatalogRequest> requests);
// The same as a statement that fails, with SQLSTATE 22P02, unless they have these versions.
std::string version_assertion(std::span<const CatalogRequest> requests,
                              std::span<const std::int64_t> versions);
// A statement that prepares the current transaction of a client's connection for version_query().
std::string_view version_settings();
// The versions in the order of the requests, or nothing if one is missing. Ignores the rows of
// other statements.
std::optional<std::vector<std::int64_t>> parse_versions(std::span<const CatalogRow> rows,
                                                        std::size_t requests);

// The form in which a fact stores its versions.
std::string encode_versions(std::span<const ObjectVersion> versions);
// Empty if the bytes are malformed.
std::vector<ObjectVersion> decode_versions(std::string_view bytes);

} // namespace weir::lb
