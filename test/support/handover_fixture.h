// Members whose VIP moves while clients use it.
#pragma once

#include <sys/resource.h>

#include <list>

#include "test/support/pending.h"
#include "test/support/vip_fixture.h"

namespace weir::test {

class HandoverTest : public VipFixture {
protected:
  using Clock = std::chrono::steady_clock;

  static double seconds_since(Clock::time_point start) {
    return std::chrono::duration<double>(Clock::now() - start).count();
  }

  // A busy test machine must not move the VIP.
  void make_patient(int count, Settings settings = {}) {
    settings.insert({{"wd_heartbeat_deadtime", "20"}, {"wd_handover_timeout", "60s"}});
    make(count, settings);
  }
  // With the default TCP settings, which send no keepalive for two hours.
  std::string plain_conninfo() const {
    return "host=" + vip_ + " port=9999 user=app dbname=app sslmode=disable gssencmode=disable";
  }
  // Sends nothing.
  static bool is_closed(Connection& client) { return PQconsumeInput(client.raw()) == 0; }
  void expect_sleeping(int count) {
    expect_soon("the statements run", [&] {
      return sql(0, "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep' AND "
                    "query_start < now() - interval '2 s'") == std::to_string(count);
    });
  }
  static constexpr const char* kSleep = "/*NO LOAD BALANCE*/ SELECT pg_sleep(600)";

  // WEIR_CLIENTS sets the number of clients, for doc/reference/benchmarks.md.
  void expect_resets_after_a_power_cut(int members) {
    const char* wanted = std::getenv("WEIR_CLIENTS");
    const int count = wanted != nullptr ? std::stoi(wanted) : 20;
    rlimit files{};
    ::getrlimit(RLIMIT_NOFILE, &files);
    files.rlim_cur = files.rlim_max;
    ::setrlimit(RLIMIT_NOFILE, &files);
    make(members, {{"max_client_conn", std::to_string(count + 100)}});
    const int first = holder();
    std::list<Connection> clients;
    for (int i = 0; i < count; ++i) ASSERT_TRUE(clients.emplace_back(plain_conninfo()).ok());
    const Pending waiting(clients.back(), kSleep);
    expect_sleeping(1);
    network_->unplug(first);
    const auto lost_at = Clock::now();
    crash(first);
    expect_soon(
        "another member has the VIP",
        [&] { return observer_->holder() >= 0 && observer_->holder() != first; }, kLong);
    const double takeover = seconds_since(lost_at);
    expect_soon("every client has its error", [&] {
      clients.remove_if(is_closed);
      return clients.empty();
    });
    std::printf("%d clients: takeover after %.2f s, last error after %.2f s\n", count, takeover,
                seconds_since(lost_at));
  }
};

} // namespace weir::test
