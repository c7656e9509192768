#include "test/session/real_servers.h"

#include <fmt/format.h>

#include <stdexcept>
#include <thread>

#include "test/support/wait.h"

namespace weir::test {
namespace {

// wait_until() would read the virtual clock, and sleep far longer than these waits take.
void await(const std::string& what, const std::function<bool()>& condition) {
  constexpr std::chrono::microseconds kPause{100};
  for (auto waited = 0 * kPause; !condition(); waited += kPause) {
    if (waited > kPatience) throw std::runtime_error("waited in vain: " + what);
    std::this_thread::sleep_for(kPause);
  }
}

} // namespace

RealServers::RealServers(const Cluster& cluster) : cluster_(cluster) {
  direct_.reserve(kNodes); // a Connection's notice handler points to it
  for (int node = 0; node < kNodes; ++node)
    direct_.emplace_back(cluster.conninfo(node, "postgres"));
  // The WAL writer works in real time, so on_time() takes its place.
  direct(0).must("ALTER SYSTEM SET wal_writer_delay = '10s'");
  direct(0).must("SELECT pg_reload_conf()");
}

Connection& RealServers::direct(int node) {
  if (node == 0) flushed_.clear();
  return direct_.at(static_cast<std::size_t>(node));
}

void RealServers::on_time(Time now) {
  constexpr std::chrono::milliseconds kWalWriterDelay{200};
  if (now - wal_written_at_ < kWalWriterDelay) return;
  wal_written_at_ = now;
  direct(0).must("SELECT pg_logical_emit_message(true, 'test', '') "
                 "WHERE pg_current_wal_insert_lsn() > pg_current_wal_flush_lsn()");
}

void RealServers::before_request(int node) {
  if (node == 0) return flushed_.clear();
  Standby& standby = standbys_.at(static_cast<std::size_t>(node));
  if (standby.is_paused) return;
  if (flushed_.empty()) flushed_ = direct(0).value("SELECT pg_current_wal_flush_lsn()");
  if (standby.replayed == flushed_) return;
  const std::string sql = fmt::format("SELECT pg_last_wal_replay_lsn() >= '{}'", flushed_);
  await("the standby replays", [&] { return direct(node).value(sql) == "t"; });
  standby.replayed = flushed_;
}

void RealServers::pause_replay(int standby) {
  cluster_.wait_replayed({standby});
  direct(standby).must("SELECT pg_wal_replay_pause()");
  await("replay pauses", [&] {
    return direct(standby).value("SELECT pg_get_wal_replay_pause_state()") == "paused";
  });
  standbys_.at(static_cast<std::size_t>(standby)).is_paused = true;
}

void RealServers::resume_replay(int standby) {
  direct(standby).must("SELECT pg_wal_replay_resume()");
  standbys_.at(static_cast<std::size_t>(standby)).is_paused = false;
}

bool RealServers::is_blocked(int node, std::uint32_t pid) {
  // wait_event can still show a lock that has been granted, but pg_blocking_pids() cannot.
  return direct(node).value(fmt::format("SELECT count(*) FROM pg_stat_get_activity({}) "
                                        "WHERE wait_event = 'PgSleep' OR "
                                        "pg_blocking_pids(pid) <> '{{}}'",
                                        pid)) == "1";
}

void RealServers::terminate(int node, std::uint32_t pid) {
  direct(node).must(fmt::format("SELECT pg_terminate_backend({})", pid));
  await("the process ends", [&] { return !process_exists(static_cast<pid_t>(pid)); });
}

} // namespace weir::test
