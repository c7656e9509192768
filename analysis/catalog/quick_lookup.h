// A lookup that answers only the simple cases, in one query that is cheap on a new connection:
// - reading a table that involves no other object, for all such tables of a small database;
// - a function or operator whose name only built-in objects have.
// Everything else, also writing such a table, needs CatalogGraph. Pure.
#pragma once

#include <cstddef>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "analysis/catalog/catalog_graph.h"

namespace weir::lb {

// The tables of a larger database are not loaded, because most of them may never be read.
inline constexpr std::size_t kMaxQuickTables = 1000;

enum class QuickTables : std::uint8_t { Skip, Load };

// The lookup may answer this name without its tables.
bool may_be_builtin(const Missing& name);
// A simple Query.
std::string quick_query(std::span<const Missing> names, QuickTables tables);
// The facts of tables are of shmem::FactKind::PlainTable. Nothing if the rows are incomplete or
// have an unexpected form.
std::optional<std::vector<CatalogFact>> parse_quick_rows(std::span<const CatalogRow> rows);

} // namespace weir::lb
