// Requests to the HTTP server of a pgweir, byte by byte.
#pragma once

#include <arpa/inet.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <array>

#include "common/base/unique_fd.h"
#include "test/support/pgweir.h"

namespace weir::test {

class MonitoringFixture : public testing::Test {
protected:
  static bool has(const std::string& text, const std::string& part) {
    return text.find(part) != text.npos;
  }
  int port() const { return port_; }
  Settings with(Settings more = {}) const {
    more["http_port"] = std::to_string(port_);
    return more;
  }
  UniqueFd open(const std::string& request) const {
    UniqueFd fd(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
    const sockaddr_in address{
        AF_INET, htons(static_cast<std::uint16_t>(port_)), {htonl(INADDR_LOOPBACK)}, {}};
    EXPECT_EQ(::connect(fd.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address), 0);
    ::send(fd.get(), request.data(), request.size(), MSG_NOSIGNAL);
    return fd;
  }
  static std::string reply(const UniqueFd& fd) {
    std::string text;
    std::array<char, 4096> part{};
    for (ssize_t size = 0; (size = ::read(fd.get(), part.data(), part.size())) > 0;)
      text.append(part.data(), static_cast<std::size_t>(size));
    return text;
  }
  std::string get(const std::string& path) const {
    return reply(open("GET " + path + " HTTP/1.1\r\nHost: localhost\r\n\r\n"));
  }
  void expect_metric(const std::string& line) const {
    expect_soon(line, [&] { return has(get("/metrics"), "\npgweir_" + line + "\n"); });
  }
  static Output shell(const std::string& line) {
    SpawnOptions options;
    options.argv = {"/bin/sh", "-c", line};
    options.as_server_user = false;
    return run(options);
  }

private:
  int port_ = reserve_port();
};

} // namespace weir::test
