// Standard error under systemd. The journal adds a timestamp to each line, and reads the line's
// priority from a prefix such as "<4>".
#pragma once

#include <string_view>

#include "common/base/log.h"

namespace weir::log {

// Whether JOURNAL_STREAM names this process's standard error. The first answer is kept.
bool stderr_is_journal();

// Writes `text` and a newline to standard error, with the priority of `level` if that is the
// journal. There a long line is split, so that neither the kernel nor the journal starts a line in
// the middle of a client's text.
void write_stderr(Level level, std::string_view text);

} // namespace weir::log
