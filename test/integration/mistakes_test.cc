// Each common mistake raises one problem, which names its cause in every view and ends with the
// remedy that it gives (rule 65).
#include "test/support/init_settings.h"
#include "test/support/node_fixture.h"
#include "test/support/provoked_events.h"

namespace weir::test {
namespace {

constexpr const char* kClosedPort = "(closed)";

struct Mistake {
  const char* name;
  Settings wrong;           // of pgweir
  const char* standby_rule; // the first line of the standbys' pg_hba.conf, if any
  const char* problem;      // its level and code
  const char* cause;
  const char* remedy;
};

const std::vector<Mistake> kMistakes{
    {"always_primary_on_a_standby",
     {{"backend_flag1", "'ALWAYS_PRIMARY'"}},
     nullptr,
     "critical primary_is_standby",
     "Node 1 has the flag ALWAYS_PRIMARY",
     "backend_flag1"},
    {"only_the_standbys_refuse_the_application",
     {},
     "host all app all reject",
     "warning standby_refuses_login",
     "pg_hba.conf rejects connection",
     "same rules in pg_hba.conf"},
    {"wrong_check_password",
     {{"sr_check_user", "weir_scram"}, {"sr_check_password", "wrong"}},
     nullptr,
     "critical failover_blocked",
     "password authentication failed",
     "Correct the check user's password"},
    {"wrong_check_password_without_failover",
     {{"sr_check_user", "weir_scram"}, {"sr_check_password", "wrong"}, {"auto_promote", "off"}},
     nullptr,
     "warning check_login_fails",
     "password authentication failed",
     "Correct the check user's password"},
    {"wrong_port_of_the_primary",
     {{"backend_port0", kClosedPort}},
     nullptr,
     "critical no_primary",
     "The standbys are connected to one",
     "backend_portN"},
    {"wrong_port_of_a_standby",
     {{"backend_port2", kClosedPort}},
     nullptr,
     "warning node_not_up",
     "Node 2 is down",
     "backend_port2"},
};

class MistakesTest : public NodeFixture, public testing::WithParamInterface<Mistake> {
protected:
  std::string hba_file(int node) const {
    return cluster_.socket_folder() + "/n" + std::to_string(node) + "/pg_hba.conf";
  }
  void set_standby_rule(const std::string& rule) const {
    for (const int node : {1, 2}) {
      write_file(hba_file(node), rule + '\n' + read_file(hba_file(0)));
      sql(node, "SELECT pg_reload_conf()");
    }
  }
  void make(const Mistake& mistake) {
    for (int node = 0; node < kNodes; ++node) configure(node, "synchronous_commit", "on");
    if (mistake.standby_rule != nullptr) set_standby_rule(mistake.standby_rule);
    Settings settings = mistake.wrong;
    for (auto& [name, value] : settings) {
      if (value == kClosedPort) value = std::to_string(reserve_port());
    }
    settings.insert({{"admin_users", "'app'"},
                     {"recovery_user", "'postgres'"},
                     {"auto_promote", "on"},
                     {"synchronous_mode", "off"},
                     {"num_init_children", "1"},
                     {"http_port", http_.number()}});
    weir_ = std::make_unique<Pgweir>(cluster_, settings, Pgweir::Unstarted{});
    weir_->launch();
    ASSERT_TRUE(weir_->wait_ready());
    // Until the primary is known, a standby decides who may log in.
    if (mistake.standby_rule != nullptr) expect_logged("node 0 is the primary");
  }
  void repair(const Mistake& mistake) {
    set_standby_rule("");
    Settings right = init_settings(cluster_);
    for (const auto& [name, value] : mistake.wrong) weir_->set(name, right[name]);
    weir_->reload();
  }
  // The rows of SHOW WARNINGS, each on a line.
  std::string problems() const {
    // Only a client's read finds out whether a standby admits it.
    if (GetParam().standby_rule != nullptr) count();
    std::string lines;
    for (const auto& row : console("SHOW WARNINGS").rows)
      lines += row.at(0).value_or("") + ' ' + row.at(1).value_or("") + ' ' +
               row.at(2).value_or("") + '\n';
    return lines;
  }
};

TEST_P(MistakesTest, names_its_cause_and_no_other) {
  provoke("@outage");
  const Mistake& mistake = GetParam();
  make(mistake);
  std::string found;
  const auto is_the_only_one = [&] {
    found = problems();
    return found.starts_with(mistake.problem) && std::ranges::count(found, '\n') == 1 &&
           found.find(mistake.cause) != found.npos && found.find(mistake.remedy) != found.npos;
  };
  ASSERT_TRUE(wait_until(is_the_only_one)) << found;
  const std::string problem = mistake.problem;
  expect_metric("warning{code=\"" + problem.substr(problem.find(' ') + 1) + "\"} 1");
  EXPECT_TRUE(http_.replies("/api/v1/status", mistake.cause));
  const Output doctor = run({.argv = {weir_->binary(), "-f", weir_->config_file(), "doctor"}});
  EXPECT_NE(doctor.out.find(mistake.cause), std::string::npos) << doctor.out;
  if (problem.starts_with("critical")) {
    EXPECT_EQ(doctor.code, 1);
    expect_metric("failover_armed 0");
  }
  for (const char* wrong_advice : {"synchronous_commit is off", "Stop it", "PROMOTE NODE"})
    EXPECT_FALSE(http_.replies("/api/v1/status", wrong_advice)) << wrong_advice;

  repair(mistake);
  EXPECT_TRUE(wait_until([&] { return problems().empty(); }, std::chrono::seconds(60)))
      << problems();
  EXPECT_TRUE(insert());
}

INSTANTIATE_TEST_SUITE_P(Common, MistakesTest, testing::ValuesIn(kMistakes),
                         [](const auto& one) { return one.param.name; });

} // namespace
} // namespace weir::test
