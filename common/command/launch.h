// Starts /bin/sh. Apart from command.h for the sake of the library's headers.
#pragma once

#include <sys/types.h>

#include <functional>
#include <string>

namespace weir::command {

struct Launched {
  pid_t pid = -1;      // by default, also its process group
  std::string problem; // why there is none
};

struct Descriptors {
  int in = -1; // -1: it reads nothing
  int out = -1;
  bool errors_too = false; // its errors go to OUT as well, else where ours go
};

// Makes the calling process lead a process group, and get a SIGTERM when its parent dies.
bool lead_own_group();

// LINE for sh -c. It has no other descriptor of ours. The caller reaps it. `prepare` runs in the
// new process, where it may change the user, directory and environment; on failure it sets errno.
Launched launch(const std::string& line, Descriptors descriptors,
                const std::function<bool()>& prepare = lead_own_group);

} // namespace weir::command
