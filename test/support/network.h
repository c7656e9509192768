// Machines of a test: network namespaces joined by a bridge, so that links can be cut and addresses
// move as in a real network. Nothing of it is seen from outside, or by other tests.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "common/base/unique_fd.h"
#include "test/support/process.h"

namespace weir::test {

// This thread is in that namespace while the guard lives, and so is what it starts and opens
// meanwhile.
class InNetwork {
public:
  explicit InNetwork(int network);
  ~InNetwork();
  InNetwork(const InNetwork&) = delete;
  InNetwork& operator=(const InNetwork&) = delete;

private:
  UniqueFd before_;
};

class Network {
public:
  // Why this machine cannot have one, in words: a right or a program that is missing. Empty: it
  // can.
  static std::string why_not();

  explicit Network(int machines);

  // Of machine 0 and following.
  int fd(int machine) const { return machines_.at(static_cast<std::size_t>(machine)).get(); }
  static std::string address(int machine); // on eth0, in a network of 24 bits
  // Addresses that nobody has.
  static std::string free_address(int number);

  // Ends with a test failure if the program does.
  std::string run(int machine, const std::string& command) const;
  SpawnOptions in(int machine, SpawnOptions options) const;
  bool has_address(int machine, const std::string& address) const;

  // The cable, at the side of the switch: the machine sees it, as if the switch had died.
  void unplug(int machine) const;
  void plug(int machine) const;
  // TO hears nothing from FROM; the other direction stays as it is.
  void deafen(int to, int from) const;
  void hear_all(int machine) const;

private:
  std::string run_in(int network, const std::string& command) const;
  UniqueFd switch_;
  std::vector<UniqueFd> machines_;
};

} // namespace weir::test
