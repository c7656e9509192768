// The sockets that clients and operators connect to, made before the first fork.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <string>
#include <vector>

#include "common/base/result.h"
#include "common/config/config.h"
#include "common/process/role_context.h"
#include "upgrade/generation.h"

namespace weir::parent {

class ListenSockets {
public:
  // Sockets of systemd. If there are any, open() opens no others, and no file is ever removed.
  void inherit(std::vector<process::ListenSocket> sockets);
  bool inherited() const { return inherited_; }
  // Those for clients: all of them or an error that names the one.
  Status open(const config::Config& config);
  // Those for operators, who speak PCP.
  Status open_pcp(const config::Config& config);
  // None if http_port is 0. Opens every address that it can, and returns the first failure.
  Status open_http(const config::Config& config);
  std::vector<process::ListenSocket>& sockets() { return sockets_; }
  // For an upgrade. restore() takes the place of opening them.
  upgrade::Listeners saved() const;
  void restore(const upgrade::Listeners& saved);
  // Takes the socket files away; the parent only.
  void unlink_files();
  // PgBouncer removes the socket files when it exits, also after -R. A second link to each lets
  // restore_files() put them back.
  void protect_files();
  void restore_files() const;
  void close_tcp();
  // After a reload, for the connections that are accepted from now on.
  void apply_tcp_parameters(const config::Config& config);

private:
  Status open_port(const config::Config& config, std::int64_t port);
  Status open_tcp(const std::string& host, int port, int backlog, const config::Config& config,
                  bool shares_port = false);
  Status open_unix(const std::string& directory, std::int64_t port, const config::Config& config,
                   int backlog);

  std::vector<process::ListenSocket> sockets_;
  bool inherited_ = false;
  std::vector<std::pair<std::string, ino_t>> files_;
  std::vector<std::pair<std::string, std::string>> spares_; // the second link, and its file
};

} // namespace weir::parent
