// The statements and the advice in the status page's JSON.
#include <gtest/gtest.h>

#include "test/support/http_port.h"
#include "test/support/json_query.h"
#include "test/support/pgweir.h"

namespace weir::test {
namespace {

TEST(StatusStatementsTest, text_and_names_appear_only_with_http_statement_text) {
  Cluster& cluster = Cluster::shared();
  Connection server(cluster.conninfo(0, "postgres"));
  server.must(R"(CREATE OR REPLACE FUNCTION "<b>private"(q text) RETURNS void LANGUAGE plpgsql )"
              R"(AS 'BEGIN EXECUTE q; END')");
  cluster.wait_replayed();
  JsonQuery json(cluster);
  const HttpPort http;
  Pgweir weir(cluster, {{"http_port", http.number()}, {"pool_mode", "transaction"}});
  const auto status = [&](const std::string& path) {
    return json.joined(http.get("/api/v1/status"), path);
  };
  Connection(weir.conninfo() + " client_encoding=LATIN1").must("SELECT 1 AS \"private\xff\\\"");
  expect_soon("the advice", [&] {
    Connection(weir.conninfo()).must(R"x(SELECT "<b>private"('SELECT pg_sleep(0.05)'))x");
    return status("$.statements.advice[0].reason") == "UserFunction";
  });
  EXPECT_NE(status("$.statements.advice[0].fix").find("STABLE"), std::string::npos);
  EXPECT_EQ(status("$.statements.advice[0].fingerprint").size(), 16U);
  for (const char* path : {"/api/v1/status", "/metrics", "/"})
    EXPECT_FALSE(http.replies(path, "private")) << path;

  weir.set("http_statement_text", "on");
  weir.reload();
  expect_soon("the text", [&] { return status("$.statements.text_shown") == "true"; });
  EXPECT_NE(status("$.statements.advice[0].text").find(R"("<b>private")"), std::string::npos);
  EXPECT_NE(status("$.statements.advice[0].fix").find("<b>private"), std::string::npos);
  EXPECT_NE(status("$.statements.top.text").find("\"private\uFFFD\\\""), std::string::npos);
  EXPECT_FALSE(http.replies("/api/v1/status", "pg_sleep")) << "a literal";
  server.must(R"(DROP FUNCTION "<b>private")");
}

} // namespace
} // namespace weir::test
