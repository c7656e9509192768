// Finds the Unix socket of the local pgweir, and the operating system user that it admits to the
// console without a password.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <string>

#include "common/base/result.h"
#include "tools/console_client/options.h"

namespace weir::console_client {

struct Instance {
  std::string directory; // of the socket; '@' begins an abstract name
  std::int64_t port = 0;
  uid_t user = 0;
  std::string guessed_file; // the configuration, unless -f named it or it is the package's
};

// Uses the file of -f, or else the package's file if that exists. Otherwise it takes the first of
// the other usual files whose socket accepts connections.
Result<Instance> find_instance(const Options& options);

// Root permanently becomes the instance's user. Any other user must be that user already.
Status become_user_of(const Instance& instance);

// An instance without a configuration file has no socket directory by default. This creates one
// that only its own user can enter and adds it to `config`, if there is a writable place.
void add_private_socket(config::Config& config);
// Removes that directory if it is empty.
void remove_private_socket(const config::Config& config);

} // namespace weir::console_client
