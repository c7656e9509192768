// http_allowed_hosts.
#include <gtest/gtest.h>

#include "test/support/http_port.h"
#include "test/support/pgweir.h"

namespace weir::test {
namespace {

TEST(HttpHostsTest, a_list_limits_the_names_but_not_the_addresses) {
  const HttpPort http;
  Pgweir weir(Cluster::shared(), {{"http_port", http.number()}});
  const auto has_status = [&](const std::string& host, const std::string& status) {
    return http.get("/healthz", "Host: " + host + "\r\n").starts_with("HTTP/1.0 " + status);
  };
  http.expect_ready();
  EXPECT_TRUE(has_status("proxy.example", "403"));
  EXPECT_NE(http.get("/metrics", "Host: proxy.example\r\n").find("http_allowed_hosts"),
            std::string::npos);
  for (const char* host : {"localhost", "192.0.2.1:9797"})
    EXPECT_TRUE(has_status(host, "200")) << host;
  weir.set("http_allowed_hosts", "'localhost, proxy.example'");
  weir.reload();
  expect_soon("the new list", [&] { return has_status("proxy.example", "200"); });
  for (const char* host : {"localhost:80", "Proxy.Example", "192.0.2.1", "[::1]", "[::1]:80"})
    EXPECT_TRUE(has_status(host, "200")) << host;
  for (const char* host : {"localhost.other.example", "127.0.0.1.example:80", "[x]"})
    EXPECT_TRUE(has_status(host, "403")) << host;
}

} // namespace
} // namespace weir::test
