// A PostgreSQL primary (node 0) and two streaming standbys (nodes 1, 2) on 127.0.0.1.
//
// The tests of a ctest run reuse a pool of clusters, each of which serves one test at a time. A
// test that breaks a node makes a cluster of its own. All are copies of one template and hold the
// objects of objects.sql.
#pragma once

#include <array>
#include <string>
#include <vector>

#include "test/support/process.h"

namespace weir::test {

inline constexpr int kNodes = 3;
// What the servers store for the role weir_md5.
inline constexpr const char* kMd5RoleHash = "md51e1b72f6d97c0f5fdd3bf4e841f8be31";

// Folder of PostgreSQL's programs.
const std::string& postgres_bin();

// The folder that all tests of a run share. Empty if Cluster::start_shared() has not run.
std::string shared_template();

class Cluster {
public:
  // A reusable cluster, which no other process uses until this one ends. Later tests see what is
  // left in it. Its standbys replay 20 ms late. So that a test can prepare its data, the commits
  // of conninfo(0, "app") wait for that; those through pgweir do not.
  static Cluster& shared();
  // One of the test's own, started, with empty synchronous_standby_names.
  Cluster() : Cluster(Listen::Loopback) {}
  // Network: also to the other machines of a test's Network, from within which this is called.
  enum class Listen { Loopback, Network };
  explicit Cluster(Listen listen) : Cluster(listen, Use::Own) {}
  ~Cluster();
  Cluster(const Cluster&) = delete;
  Cluster& operator=(const Cluster&) = delete;

  int port(int node) const { return ports_.at(static_cast<std::size_t>(node)); }
  std::string socket_folder() const { return folder_; }
  // For libpq, directly to the node. The role "app" owns the objects; "postgres" is the superuser.
  std::string conninfo(int node, const std::string& user = "app",
                       const std::string& database = "app") const;

  // --- only for clusters of one's own
  void start(int node);           // until it answers
  void launch(int node);          // does not wait
  void stop(int node);            // fast shutdown, until it is gone
  void kill_hard(int node);       // kill -9 of the whole server: machine gone
  void kill_postmaster(int node); // kill -9 of the postmaster alone
  void freeze(int node);          // SIGSTOP to all of it
  void thaw(int node);
  void promote(int node);
  void rebuild(int node, int primary); // as a standby of PRIMARY, from a new copy; until it answers
  bool answers(int node) const;
  std::string log(int node) const { return read_file(folder_ + "/log" + std::to_string(node)); }

  // The standbys have replayed what the primary has written.
  void wait_replayed(std::initializer_list<int> standbys = {1, 2}) const;
  void wait_streaming(int standbys = kNodes - 1) const;

  // For the programs that ctest's fixtures run: makes the template; stops the reusable clusters and
  // removes the template.
  static int start_shared();
  static int stop_shared();

private:
  enum class Use { Own, Shared };
  Cluster(Listen listen, Use use);
  struct Attached {};
  explicit Cluster(Attached) : use_(Use::Shared) {}
  void start_all();
  bool attach(const std::string& slot); // false unless all servers of the slot run
  void start_in_slot(const std::string& from, const std::string& slot);
  void copy_template(const std::string& from);
  void point_to(int node, int primary) const;
  std::vector<std::string> server_command(int node) const;

  std::string folder_;
  std::string template_; // that this object made and removes, else empty
  std::array<int, kNodes> ports_{};
  std::array<ChildProcess, kNodes> servers_;
  Use use_;
  bool owner_ = false;
};

} // namespace weir::test
