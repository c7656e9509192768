// Checks the claim data_loss = none on the servers themselves. It commits a row through pgweir, and
// then waits until another server shows that row or pgweir withdraws the claim. A standby that has
// diverged, stops at a recovery target or only shares a name never shows it.
#pragma once

#include <algorithm>
#include <atomic>
#include <optional>
#include <thread>

#include "test/support/connection.h"

namespace weir::test {

class LossJudge {
public:
  // `servers` could be promoted, and have the table judged (id int).
  LossJudge(std::string proxy, std::string console, std::vector<std::string> servers)
      : proxy_(std::move(proxy)), console_(std::move(console)), servers_(std::move(servers)),
        thread_([this](const std::stop_token& stop) { work(stop); }) {}

  int upheld() const { return upheld_; }
  int refuted() const { return refuted_; }

private:
  // For the replay, and for the health check that notices a fault.
  static constexpr std::chrono::seconds kPatience{8};
  static constexpr std::chrono::milliseconds kPause{200};

  // The client stays connected. One that leaves before its function has been looked up costs a
  // server connection, which would happen after each failover.
  void work(const std::stop_token& stop) {
    std::optional<Connection> client;
    for (int id = 0; !stop.stop_requested(); ++id) {
      std::this_thread::sleep_for(kPause);
      if (!client || !client->ok()) client.emplace(proxy_);
      const Answer written = client->exec("INSERT INTO judged VALUES (" + std::to_string(id) +
                                          ") RETURNING inet_server_port()");
      if (written.ok()) judge(id, written.value(), stop);
    }
  }
  void judge(int id, const std::string& writer_port, const std::stop_token& stop) {
    const auto limit = std::chrono::steady_clock::now() + kPatience;
    const std::string query = "SELECT count(*) FROM judged WHERE id = " + std::to_string(id) +
                              " AND inet_server_port() <> " + writer_port;
    while (claims_no_loss() && !stop.stop_requested()) {
      for (const std::string& server : servers_) {
        if (Connection(server + " connect_timeout=2").exec(query).value() != "1") continue;
        ++upheld_;
        return;
      }
      if (std::chrono::steady_clock::now() > limit) {
        ++refuted_;
        return;
      }
      std::this_thread::sleep_for(kPause);
    }
  }
  bool claims_no_loss() const {
    const Answer status = Connection(console_).exec("SHOW POOL_FAILOVER");
    const auto column = std::ranges::find(status.columns, "data_loss");
    return column != status.columns.end() &&
           status.rows.at(0).at(static_cast<std::size_t>(column - status.columns.begin())) ==
               "none";
  }

  const std::string proxy_;
  const std::string console_;
  const std::vector<std::string> servers_;
  std::atomic<int> upheld_{0};
  std::atomic<int> refuted_{0};
  std::jthread thread_;
};

} // namespace weir::test
