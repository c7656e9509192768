// A single etcd, which a test can freeze, or kill and start again with its data.
#pragma once

#include <string>

#include "test/support/process.h"
#include "test/support/scoped_folder.h"

namespace weir::test {

class EtcdServer {
public:
  explicit EtcdServer(const std::string& address = "127.0.0.1")
      : url_("http://" + address + ":" + std::to_string(reserve_port())) {}
  void start() {
    SpawnOptions options;
    options.argv = {"/usr/bin/etcd",
                    "--data-dir=" + folder_.path("data"),
                    "--listen-client-urls=" + url_,
                    "--advertise-client-urls=" + url_,
                    "--listen-peer-urls=" + peer_url_,
                    "--initial-advertise-peer-urls=" + peer_url_,
                    "--initial-cluster=default=" + peer_url_};
    options.output = folder_.path("log");
    process_ = ChildProcess(options);
  }
  void signal(int number) { process_.signal(number); }
  void kill() { process_.kill_and_reap(); }
  const std::string& url() const { return url_; }

private:
  ScopedFolder folder_{"etcd"};
  std::string url_;
  std::string peer_url_ = "http://127.0.0.1:" + std::to_string(reserve_port());
  ChildProcess process_;
};

} // namespace weir::test
