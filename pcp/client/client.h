// A connection to a PCP server, pgweir's or Pgpool-II's. Waits as long as the server does.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "common/base/result.h"
#include "common/base/unique_fd.h"
#include "pcp/messages/pcp_protocol.h"

namespace weir::pcp {

// What a server says to a command.
struct Reply {
  std::vector<std::vector<std::string>> rows; // without the word at their start
  std::vector<std::string> last;              // behind CommandComplete
};

class Client {
public:
  // DEBUG: tells standard error what is sent and received.
  explicit Client(bool debug) : debug_(debug) {}

  // HOST: a name or an address; a directory of sockets; empty for the usual directories.
  Status connect(const std::string& host, int port);
  Status login(const std::string& user, std::string_view password);
  Result<Reply> ask(const Request& request);
  // Says good-bye.
  void leave();

private:
  Status connect_unix(const std::string& path);
  Status connect_tcp(const std::string& host, int port);
  Status send(const Request& request);
  // The next packet that is no notice, nor an error, which is the result then; it lies in buffer_
  // until the next call.
  Result<Packet> receive();

  bool debug_;
  UniqueFd fd_;
  std::string buffer_;
  std::size_t used_ = 0; // of the last packet
};

} // namespace weir::pcp
