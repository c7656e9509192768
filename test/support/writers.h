// Clients that write rows while the primary changes, and what they were told of each.
#pragma once

#include <algorithm>
#include <atomic>
#include <chrono>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "test/support/cluster.h"
#include "test/support/connection.h"
#include "test/support/lost_work.h"
#include "test/support/wait.h"

namespace weir::test {

// Each row is written once. Half of the clients write two rows in a transaction of several
// statements. They read in between.
class Writers {
public:
  // Into TABLE (id text), which exists.
  Writers(const std::string& conninfo, std::string table, int clients = 16,
          std::chrono::milliseconds think_time = {})
      : table_(std::move(table)), think_time_(think_time) {
    for (int id = 0; id < clients; ++id)
      threads_.emplace_back([this, conninfo, id] { work(conninfo, id); });
  }
  ~Writers() { stop(); }
  void stop() {
    stopping_ = true;
    for (auto& thread : threads_)
      if (thread.joinable()) thread.join();
  }
  int written() const { return written_; }
  int lost_connections() const { return lost_; }
  // Each client has done something since the total was BEFORE, as far as that tells.
  bool went_on(int before) const {
    return written_ >= before + 5 * static_cast<int>(threads_.size());
  }
  void expect_progress(const std::string& behind) {
    expect_soon(
        "clients write behind " + behind, [this, before = written()] { return went_on(before); },
        std::chrono::seconds(60));
  }
  std::chrono::milliseconds longest_pause() {
    const std::lock_guard lock(mutex_);
    return pause_;
  }
  // The longest time without a confirmed write since the last call.
  std::chrono::milliseconds take_longest_gap() {
    const std::lock_guard lock(mutex_);
    return std::chrono::duration_cast<std::chrono::milliseconds>(std::exchange(gap_, {}));
  }
  // "SQLSTATE text" with their number.
  std::map<std::string, int> errors() {
    const std::lock_guard lock(mutex_);
    return errors_;
  }
  // The same, without the disconnections of clients whose work was lost with its server.
  std::map<std::string, int> strange_errors() {
    const std::lock_guard lock(mutex_);
    return strange_;
  }
  // What is wrong with the rows that SERVER has: one that was confirmed is missing, or one is there
  // twice. Empty: nothing.
  std::string compare(const std::string& server) {
    Connection direct(server);
    std::map<std::string, int> there;
    for (const Row& row : direct.exec("SELECT id FROM " + table_).rows)
      ++there[row[0].value_or("")];
    const std::lock_guard lock(mutex_);
    std::string wrong;
    for (const std::string& id : confirmed_)
      if (there[id] != 1)
        wrong += id + " was confirmed, and is there " + std::to_string(there[id]) + " times\n";
    for (const std::string& id : refused_)
      if (there[id] != 0) wrong += id + " was refused, and is there\n";
    for (const auto& [id, count] : there)
      if (count > 1) wrong += id + " is there " + std::to_string(count) + " times\n";
    return wrong;
  }

private:
  void work(const std::string& conninfo, int id) {
    auto client = std::make_unique<Connection>(conninfo);
    for (int n = 0; !stopping_; ++n) {
      std::this_thread::sleep_for(think_time_);
      if (!client->ok()) {
        ++lost_;
        client = std::make_unique<Connection>(conninfo);
        continue;
      }
      const std::string row = std::to_string(id) + "." + std::to_string(n);
      const auto begun = std::chrono::steady_clock::now();
      id % 2 == 0 ? write(*client, {row}) : write(*client, {row + "a", row + "b"});
      if (!client->ok()) continue;
      const Answer read = client->exec("SELECT v FROM plain WHERE id = 1");
      const std::lock_guard lock(mutex_);
      pause_ = std::max(pause_, std::chrono::duration_cast<std::chrono::milliseconds>(
                                    std::chrono::steady_clock::now() - begun));
      if (!read.ok()) count_error(*client, "read: " + read.text());
    }
  }
  void write(Connection& client, const std::vector<std::string>& rows) {
    Answer answer;
    const auto insert = [&](const std::string& row) {
      return client.exec("INSERT INTO " + table_ + " VALUES ('" + row + "')");
    };
    if (rows.size() == 1) {
      answer = insert(rows[0]);
    } else {
      answer = client.exec("BEGIN");
      for (const std::string& row : rows)
        if (answer.ok()) answer = insert(row);
      if (answer.ok()) answer = client.exec("COMMIT");
      if (answer.ok() && answer.tag != "COMMIT") answer.status = PGRES_FATAL_ERROR;
      if (!answer.ok() && client.ok()) client.exec("ROLLBACK");
    }
    const std::lock_guard lock(mutex_);
    if (answer.ok()) {
      written_ += static_cast<int>(rows.size());
      confirmed_.insert(rows.begin(), rows.end());
      const auto now = std::chrono::steady_clock::now();
      gap_ = std::max(gap_, now - std::exchange(confirmed_at_, now));
      return;
    }
    if (loss_of(client) == kNoEffect) refused_.insert(rows.begin(), rows.end());
    count_error(client, "write: " + answer.text());
  }
  void count_error(const Connection& client, const std::string& text) {
    ++errors_[text];
    const std::string loss = loss_of(client);
    if (loss != kNoEffect && loss != kInDoubt) ++strange_[text];
  }

  const std::string table_;
  const std::chrono::milliseconds think_time_;
  std::vector<std::thread> threads_;
  std::atomic<bool> stopping_{false};
  std::atomic<int> written_{0};
  std::atomic<int> lost_{0};
  std::mutex mutex_;
  std::set<std::string> confirmed_;
  std::set<std::string> refused_;
  std::map<std::string, int> errors_;
  std::map<std::string, int> strange_;
  std::chrono::milliseconds pause_{0};
  std::chrono::steady_clock::time_point confirmed_at_ = std::chrono::steady_clock::now();
  std::chrono::steady_clock::duration gap_{};
};

} // namespace weir::test
