// A whole pgweir in the test's thread, under a virtual clock, in front of three real servers. It
// runs the file that "pgweir init" writes, with one child. Nothing happens between the calls of
// run_until() and run_for(), so shares, times and event counts are the same on every machine.
//
//   Client --- InProcessProxy --- VirtualNetwork --- Cluster
#pragma once

#include <filesystem>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "test/session/in_process_proxy.h"
#include "test/session/virtual_network.h"
#include "test/support/pgweir.h"
#include "test/support/tls_files.h"

namespace weir::test {

// Tls applies to clients and to servers.
enum class Transport { Plain, Tls };

class Stage {
public:
  // Longer than every timeout of pgweir that is on by default.
  static constexpr std::chrono::minutes kLongestWait{5};

  // `changes` are added to init's file. Returns when all nodes are up.
  explicit Stage(const Settings& changes = {}, Transport transport = Transport::Plain);
  ~Stage();
  Stage(const Stage&) = delete;
  Stage& operator=(const Stage&) = delete;

  // Replaces pgweir by a new one, which has no connections and knows nothing.
  void restart_proxy();

  Time now() const { return clock_.now(); }
  // Calls `condition` after every step. False if it has not held within `limit`.
  bool run_until(const std::function<bool()>& condition, Time limit = kLongestWait);
  void run_for(Time duration);
  // Makes long waits cheap. Timers fire late, by at most a second and at most the time since this
  // call, and the open links repeat the first replies to their health checks after this call.
  void hurry(bool on);

  InProcessProxy& proxy() { return *proxy_; }
  VirtualNetwork& network() { return network_; }
  RealServers& servers() { return servers_; }
  Address proxy_address() const;
  // For clients; null with Transport::Plain.
  SSL_CTX* client_tls() const { return client_tls_.get(); }
  std::string log() const { return files_.log(); }
  std::size_t log_size() const { return std::filesystem::file_size(files_.folder() + "/log"); }

private:
  void write_config(Settings changes) const;
  void step(Time limit);

  Cluster cluster_;
  Pgweir files_{cluster_, {}, Pgweir::Unstarted{}}; // provides a folder and runs init
  TlsFiles certificates_;
  const Identity server_identity_ = certificates_.ca.issue_for_loopback();
  std::unique_ptr<SSL_CTX, decltype(&SSL_CTX_free)> client_tls_{nullptr, SSL_CTX_free};
  RealServers servers_{cluster_};
  VirtualClock clock_;
  VirtualNetwork network_;
  std::unique_ptr<InProcessProxy> proxy_;
  std::optional<Time> hurried_since_;
};

} // namespace weir::test
