// The log file that all processes append to. Each has its own descriptor and writes whole lines, so
// they need no lock. The parent chooses the file, and then sends the others SIGUSR1.
#pragma once

#include <sys/types.h>

#include <string>

#include "common/base/result.h"

namespace weir::log {

// The parent only; the first call must precede the first fork. An empty path selects no file.
// After an error the previous file stays in use.
Status select_file(const std::string& path, mode_t mode = 0600, bool truncate = false);
// Makes this process open the selected file, now and at each SIGUSR1.
void follow_selected_file();
// -1 if no file is selected.
int file_descriptor();

} // namespace weir::log
