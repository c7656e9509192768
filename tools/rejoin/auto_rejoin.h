// What `pgweir rejoin --auto` adds to a rejoin: the evidence that it needs, and its pauses.
#pragma once

#include <chrono>
#include <string>
#include <vector>

#include "tools/rejoin/machine.h"

namespace weir::rejoin {

// Why the running server `self` stays as it is; empty if it may be changed. `upstream` is from its
// primary_conninfo, and `verdict` from choose_primary(). Pure.
std::string reason_to_leave(const Peer& self, const std::vector<Address>& upstream,
                            const std::vector<Peer>& peers, const Verdict& verdict);

// Refuses if the server has no room for more WAL. A restart would only end its sessions.
Status check_free_space(const fs::path& data_directory, std::uint64_t segment_size);

// One minute, doubled by each further attempt up to an hour. Pure.
std::chrono::seconds pause_after(std::uint64_t attempts);

// The attempts since the server was last in order, in a file in the data directory. An attempt is
// recorded before it begins, so that a killed one counts too.
class AttemptLog {
public:
  explicit AttemptLog(const fs::path& data_directory)
      : file_(data_directory / "pgweir_rejoin.attempts") {}

  bool exists() const { return fs::exists(file_); }
  // Fails with the last attempt's error until the pause is over.
  Status check_due() const;
  void begin() const;
  void end(const Status& outcome) const;
  void clear() const { fs::remove(file_); }

private:
  std::uint64_t attempts() const { return number_in(read_text(file_)); }

  fs::path file_; // the count, a line break, and the error
};

} // namespace weir::rejoin
