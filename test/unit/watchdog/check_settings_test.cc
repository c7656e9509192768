// Which watchdog settings fail --check-config and the start.
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "common/config/loader.h"
#include "test/unit/parent/scratch_file.h"
#include "watchdog/settings.h"

namespace weir::watchdog {
namespace {

struct SettingsCase {
  std::string lines;
  std::string error; // a part of the message; empty: accepted
  const char* node_id = "0";
};

void expect_verdicts(const std::string& common, const std::vector<SettingsCase>& cases) {
  const auto authority = Authority::derive("a secret");
  ASSERT_TRUE(authority);
  const auto credentials = authority->sign({});
  ASSERT_TRUE(credentials);
  for (const SettingsCase& it : cases) {
    const ScratchDirectory scratch;
    scratch.write("ca", credentials->authority);
    scratch.write("cert", credentials->certificate);
    scratch.write("key", credentials->key);
    if (it.node_id != nullptr) scratch.write("pgpool_node_id", it.node_id);
    const auto loaded = config::load(
        {scratch.write("pgweir.conf", "use_watchdog = on\n" + common + it.lines + "\n"), {}, {}});
    ASSERT_NE(loaded.config, nullptr) << it.lines << ": " << loaded.errors.at(0).message;
    const Status verdict = check_settings(*loaded.config);
    const std::string message = verdict ? "" : verdict.error().one_line();
    EXPECT_EQ(verdict.has_value(), it.error.empty()) << it.lines << ": " << message;
    EXPECT_NE(message.find(it.error), std::string::npos) << it.lines << ": " << message;
  }
}

TEST(CheckSettings, ManagedEtcdWithoutAKey) {
  expect_verdicts("hostname0 = localhost\n",
                  {{"hostname1 = '127.0.0.2'\nhostname2 = '::1'", ""},
                   {"hostname1 = b", "wd_authkey is empty, but hostname1 \"b\""},
                   {"hostname1 = b\nwd_role = witness", "wd_authkey is empty"},
                   {"hostname1 = b\nuse_watchdog = off", "", nullptr},
                   {"wd_port0 = 9999", "conflicts with port"}});
}

TEST(CheckSettings, ManagedEtcd) {
  expect_verdicts("wd_authkey = secret\nhostname0 = a\nhostname1 = b\n",
                  {{"", ""},
                   {"", "pgpool_node_id", nullptr},
                   {"", "pgpool_node_id", "one"},
                   {"", "hostname2 is not set", "2"},
                   {"hostname3 = d", "hostname2 is not set"},
                   {"hostname2 = 'c,d'", "hostname2 is not a host name"},
                   {"hostname2 = a\nwd_port2 = 9001", "must differ by at least 2"},
                   {"hostname2 = a\nwd_port2 = 9002", ""},
                   {"wd_port0 = 9998", "wd_port0 = 9998 conflicts with port = 9999"},
                   {"wd_port0 = 9898", "conflicts with pcp_port"},
                   {"wd_port1 = 9999", ""},
                   {"wd_port0 = 9999\nwd_role = witness", ""},
                   {"wd_port0 = 9999\nlisten_addresses = ''", ""},
                   {"wd_port0 = 9999\nwd_listen_address = '192.0.2.1'", ""},
                   {"wd_listen_address = '*'", "wd_listen_address is not an IP address"},
                   {"wd_listen_address = localhost", ""},
                   {"wd_listen_address = '::'", ""},
                   {"delegate_ip = '192.0.2.9'", ""},
                   {"delegate_ip = '2001:db8::9'", ""},
                   {"delegate_ip = '192.0.2.9/24'", "delegate_ip is not an IP address"},
                   {"delegate_ip = vip", "delegate_ip is not an IP address"},
                   {"delegate_ip = vip\nwd_role = witness", ""}});
}

TEST(CheckSettings, ExternalEtcd) {
  const std::string client = "wd_etcd_ca_file = ca\nwd_etcd_cert_file = cert\n";
  expect_verdicts(
      "wd_etcd = external\nwd_etcd_endpoints = 'e:2379'\nhostname0 = a\nhostname2 = c\n",
      {{"", ""}, // needs no key, and allows gaps in the list
       {"wd_port0 = 9999\nwd_listen_address = '*'", ""},
       {"", "hostname1 is not set", "1"},
       {"wd_etcd_endpoints = 'e:2379,f'", "wd_etcd_endpoints: \"f\""},
       {"wd_etcd_endpoints = 'https://e:2379'", "wd_etcd_ca_file is not set"},
       {"wd_etcd_ca_file = ca", ""},
       {"wd_etcd_ca_file = missing", "missing\" cannot be read"},
       {"wd_etcd_ca_file = '.'", "cannot be read"},
       {"wd_etcd_ca_file = key", "is not usable"},
       {client, "is not usable"},
       {client + "wd_etcd_key_file = missing", "wd_etcd_key_file \""},
       {client + "wd_etcd_key_file = key", ""}});
}

} // namespace
} // namespace weir::watchdog
