// A private cluster and one pgweir, for tests of what pgweir believes and reports about the nodes.
#pragma once

#include <gtest/gtest.h>

#include <memory>
#include <string>

#include "test/support/http_port.h"
#include "test/support/pcp_operator.h"
#include "test/support/shown.h"

namespace weir::test {

class NodeFixture : public testing::Test {
protected:
  void start(Settings settings = {}) {
    settings.insert({{"admin_users", "'app'"},
                     {"recovery_user", "'postgres'"},
                     {"promote_delay", "100"},
                     {"http_port", http_.number()}});
    weir_ = std::make_unique<Pgweir>(cluster_, settings, Pgweir::Unstarted{});
    enable_pcp(*weir_);
    weir_->start();
  }
  // As the superuser, directly on the server.
  std::string sql(int node, const std::string& text) const {
    return Connection(cluster_.conninfo(node, "postgres")).value(text);
  }
  void configure(int node, const std::string& name, const std::string& value) const {
    sql(node, "ALTER SYSTEM SET " + name + " = '" + value + "'");
    sql(node, "SELECT pg_reload_conf()");
  }
  void stop_streaming(int node, const std::string& missing_slot = "missing") const {
    configure(node, "primary_slot_name", missing_slot);
    expect_soon("the receiver exits",
                [&] { return sql(node, "SELECT count(*) FROM pg_stat_wal_receiver") == "0"; });
  }
  Answer console(const std::string& command) const {
    return Connection(weir_->conninfo("app", "pgweir")).exec(command);
  }
  bool insert() const {
    return Connection(weir_->conninfo()).exec("INSERT INTO written(v) VALUES ('counted')").ok();
  }
  std::string count() const { return Connection(weir_->conninfo()).value(kCount); }
  void expect_reads_on(int node) const {
    expect_soon("reads on node " + std::to_string(node), [&] {
      Connection client(weir_->conninfo());
      return weir_->node_of(client, kCount) == node;
    });
  }
  bool expect_reason(int node, const std::string& part) const {
    return expect_soon(
        part, [&] { return shown(*weir_, node, "reason").find(part) != std::string::npos; });
  }
  bool expect_logged(const std::string& text) const {
    return expect_soon(text, [&] { return weir_->logged(text); });
  }
  bool expect_metric(const std::string& line) const {
    return expect_soon(line, [&] { return http_.replies("/metrics", "\npgweir_" + line + "\n"); });
  }

  static constexpr const char* kCount = "SELECT count(*) FROM written WHERE v = 'counted'";
  Cluster cluster_;
  HttpPort http_;
  std::unique_ptr<Pgweir> weir_;
};

} // namespace weir::test
