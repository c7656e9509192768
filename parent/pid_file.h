// The file that names the running parent. Written only when pgweir is ready.
#pragma once

#include <sys/types.h>

#include <string>

#include "common/base/result.h"

namespace weir::parent {

// False also of one that has ended, if only its own parent has not asked for its end yet.
bool is_alive(pid_t pid);
// By its command line. Also true if that cannot be read.
bool is_pooler(pid_t pid);
// The pid in FILE if such a process lives; 0: there is no file, or it is stale (and is removed with
// REMOVE_STALE).
pid_t running_pid(const std::string& file, bool remove_stale);
// An error if FILE could not be written: said before anything is started.
Status pid_file_possible(const std::string& file);
Status write_pid_file(const std::string& file, pid_t pid);

} // namespace weir::parent
