// What has been written: in the open transaction for disable_load_balance_on_write = dml_adaptive,
// by one exchange for dml_adaptive_global. Pure; names as adaptive_name gives them, so that a table
// of any schema counts. ROLLBACK TO does not take anything back.
#pragma once

#include "analysis/object_relations.h"
#include "analysis/resolve.h"
#include "analysis/table_set.h"
#include "parser/facts.h"

namespace weir::lb {

// Adds what the text may write once it runs, or once it is EXECUTED if it is a PREPARE. RESOLVED is
// what is known at that moment: a name that is not known yet means everything.
void note_written(const parser::StatementFacts& facts, const Resolved& resolved, bool executed,
                  const ObjectRelations& relations, TableSet& written);

// May the text, a plain read, meet what was written?
bool reads_written(const parser::StatementFacts& facts, const Resolved& resolved,
                   const TableSet& written);

} // namespace weir::lb
