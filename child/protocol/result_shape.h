// The columns of a result, as far as a client needs them to read its rows. Pure.
#pragma once

#include <cstdint>
#include <string>

#include "common/base/bytes.h"

namespace weir::child {

// A hash of names and types. 0: it is not known, or there are no rows.
using ResultShape = std::uint64_t;

// Of the BODY of a RowDescription; that of a statement is that of its portals.
ResultShape shape_of(Bytes body);

// The ErrorResponse of a server that finds the shape changed. Drivers know it by its routine, and
// prepare anew.
std::string changed_shape_error();

} // namespace weir::child
