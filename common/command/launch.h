// Starts /bin/sh. Apart from command.h for the sake of the library's headers.
#pragma once

#include <sys/types.h>

#include <string>

namespace weir::command {

struct Launched {
  pid_t pid = -1;      // also its process group
  std::string problem; // why there is none
};

struct Descriptors {
  int in = -1; // -1: it reads nothing
  int out = -1;
  bool errors_too = false; // its errors go to OUT as well, else where ours go
};

// LINE for sh -c. It has no other descriptor of ours, and gets a SIGTERM when this process dies.
// The caller reaps it.
Launched launch(const std::string& line, Descriptors descriptors);

} // namespace weir::command
