// A reserved http_port, and requests to the pgweir that listens there.
#pragma once

#include <arpa/inet.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <array>
#include <string>

#include "common/base/unique_fd.h"
#include "test/support/process.h"
#include "test/support/wait.h"

namespace weir::test {

class HttpPort {
public:
  std::string number() const { return std::to_string(port_); }

  // The whole reply, with its status line. Empty if nothing listens.
  std::string get(const std::string& path, const std::string& headers = {}) const {
    const UniqueFd fd(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
    const sockaddr_in address{
        AF_INET, htons(static_cast<std::uint16_t>(port_)), {htonl(INADDR_LOOPBACK)}, {}};
    if (::connect(fd.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0)
      return {};
    const std::string request = "GET " + path + " HTTP/1.0\r\n" + headers + "\r\n";
    ::send(fd.get(), request.data(), request.size(), MSG_NOSIGNAL);
    std::string text;
    std::array<char, 4096> part{};
    for (ssize_t size = 0; (size = ::read(fd.get(), part.data(), part.size())) > 0;)
      text.append(part.data(), static_cast<std::size_t>(size));
    return text;
  }
  bool replies(const std::string& path, const std::string& part) const {
    return get(path).find(part) != std::string::npos;
  }
  bool ready() const { return replies("/readyz", " 200 "); }
  void expect_ready() const {
    expect_soon("ready", [this] { return ready(); });
  }
  void expect_not_ready(const std::string& reason) const {
    expect_soon("not ready: " + reason, [&] { return replies("/readyz", reason); });
    EXPECT_TRUE(replies("/readyz", " 503 "));
  }

private:
  int port_ = reserve_port();
};

} // namespace weir::test
