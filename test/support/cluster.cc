#include "test/support/cluster.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/file.h>
#include <sys/shm.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <memory>
#include <sstream>
#include <stdexcept>

#include "common/base/unique_fd.h"
#include "test/support/connection.h"
#include "test/support/paths.h"
#include "test/support/provoked_events.h"
#include "test/support/wait.h"

namespace weir::test {
namespace fs = std::filesystem;
namespace {

const char* const kSettings = R"(
listen_addresses = '127.0.0.1'
max_connections = 200
shared_buffers = 64MB
max_wal_size = 2GB
wal_keep_size = 256MB
wal_level = logical
dynamic_shared_memory_type = mmap
wal_init_zero = off
fsync = off
full_page_writes = off
synchronous_commit = local
max_prepared_transactions = 2
hot_standby_feedback = on
wal_retrieve_retry_interval = 200ms
wal_receiver_status_interval = 1s
autovacuum = off
jit = off
track_functions = none
log_min_messages = warning
timezone = 'UTC'
log_timezone = 'UTC'
)";

const char* const kHba = R"(
local all         all                       trust
host  all         weir_md5    127.0.0.1/32  md5
host  all         weir_scram  127.0.0.1/32  scram-sha-256
host  all         weir_clear  127.0.0.1/32  password
host  all         weir_reject 127.0.0.1/32  reject
host  all         all         127.0.0.1/32  trust
host  replication all         127.0.0.1/32  trust
)";

std::string node_folder(const std::string& folder, int node) {
  return folder + "/n" + std::to_string(node);
}

void must_run(std::vector<std::string> argv, const std::string& folder) {
  SpawnOptions options;
  options.argv = std::move(argv);
  options.folder = folder;
  options.environment = {{"LC_ALL", "C.UTF-8"}, {"HOME", folder}};
  const Output output = run(options);
  if (output.code != 0) throw std::runtime_error(options.argv[0] + " failed:\n" + output.out);
}

// What a ctest run shares: the path of the template folder.
std::string state_file() {
  const char* set = std::getenv("PGWEIR_TEST_CLUSTER");
  return set != nullptr ? set : test::binary_dir() + "/test-cluster";
}

// A slot file holds the folder and the ports of one reusable cluster.
std::string slot_file(const std::string& template_folder, int slot) {
  return template_folder + "/slot" + std::to_string(slot);
}

// Locks the first free slot until this process ends, and returns its file.
std::string lock_free_slot(const std::string& template_folder) {
  for (int slot = 0;; ++slot) {
    std::string file = slot_file(template_folder, slot);
    UniqueFd lock(open(file.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600));
    if (lock.valid() && flock(lock.get(), LOCK_EX | LOCK_NB) == 0) {
      (void)lock.release();
      return file;
    }
    if (errno != EWOULDBLOCK) throw std::runtime_error("cannot lock " + file);
  }
}

// A cleanly stopped cluster with all objects, to be copied: n0, and standbys that differ by
// standby.signal alone.
std::string make_template() {
  const std::string folder = make_folder("template");
  const std::string n0 = node_folder(folder, 0);
  const std::string& bin = postgres_bin();
  must_run({bin + "/initdb", "-D", n0, "-U", "postgres", "-A", "trust", "-E", "UTF8",
            "--locale=C.UTF-8", "--no-sync", "--wal-segsize=4"},
           folder);
  std::ofstream(n0 + "/postgresql.conf", std::ios::app) << kSettings;
  write_file(n0 + "/pg_hba.conf", kHba);
  const std::string port = std::to_string(reserve_port());
  must_run({bin + "/pg_ctl", "-s", "-w", "-D", n0, "-l", folder + "/log", "-o",
            "-p " + port + " -k " + folder + " -c wal_keep_size=0 -c wal_recycle=off", "start"},
           folder);
  // The servers' user may not be let into the folder of the sources.
  for (const std::string name : {"/objects.sql", "/traps.sql"})
    write_file(folder + name, read_file(test::source_dir() + "/test/support" + name));
  must_run({bin + "/psql", "-Xq", "-v", "ON_ERROR_STOP=1", "-h", folder, "-p", port, "-U",
            "postgres", "-d", "postgres", "-f", folder + "/objects.sql"},
           folder);
  must_run({bin + "/pg_ctl", "-s", "-w", "-D", n0, "-m", "fast", "stop"}, folder);
  return folder;
}

// Most files of a used data folder still equal the template's, so restoring one is much cheaper
// than a new copy. No process may be using DATA_FOLDER.
void keep_as_spare(const std::string& data_folder) {
  const std::string template_folder = shared_template();
  if (template_folder.empty()) return;
  const std::string spare = template_folder + "/spare";
  std::string name = data_folder;
  std::replace(name.begin(), name.end(), '/', '_');
  std::error_code ignored;
  fs::create_directory(spare, ignored);
  fs::rename(data_folder, spare + "/" + name, ignored);
}

void make_data_folder(const std::string& template_folder, const std::string& data_folder) {
  std::error_code error;
  for (const auto& spare : fs::directory_iterator(template_folder + "/spare", error)) {
    fs::rename(spare.path(), data_folder, error); // fails if another test took it first
    if (!error) break;
  }
  // A negative window compares modification times to the nanosecond.
  must_run({"/usr/bin/rsync", "-a", "--delete", "--inplace", "--modify-window=-1",
            node_folder(template_folder, 0) + "/", data_folder},
           template_folder);
}

// The postmaster that serves DATA_FOLDER, or 0.
pid_t postmaster_of(const std::string& data_folder) {
  const int pid = std::atoi(read_file(data_folder + "/postmaster.pid").c_str());
  return pid > 0 && command_line(pid).find(data_folder) != std::string::npos ? pid : 0;
}

void remove_cluster_of_slot(const std::string& slot) {
  std::string folder;
  if (!(std::ifstream(slot) >> folder)) return;
  for (int node = 0; node < kNodes; ++node) {
    const pid_t pid = postmaster_of(node_folder(folder, node));
    if (pid == 0) continue;
    ::kill(pid, SIGQUIT);
    wait_until([&] { return !process_exists(pid); });
  }
  remove_folder(folder);
}

// A killed server leaves its System V segment behind, and the kernel allows only 4096 of them.
void remove_shared_memory(const std::string& data_folder) {
  constexpr int kSegmentLine = 7;
  std::ifstream file(data_folder + "/postmaster.pid");
  std::string line;
  for (int n = 0; n < kSegmentLine; ++n) std::getline(file, line);
  unsigned long key = 0;
  int id = 0;
  if (file && std::istringstream(line) >> key >> id) shmctl(id, IPC_RMID, nullptr);
}

} // namespace

std::string shared_template() {
  const std::string text = read_file(state_file());
  const std::string folder = text.substr(0, text.find('\n'));
  return fs::exists(folder) ? folder : "";
}

const std::string& postgres_bin() {
  static const std::string path = [] {
    if (const char* set = std::getenv("PGWEIR_TEST_PG_BIN")) return std::string(set);
    std::vector<int> versions;
    std::error_code ignored;
    for (const auto& entry : fs::directory_iterator("/usr/lib/postgresql", ignored)) {
      if (fs::exists(entry.path() / "bin/initdb"))
        versions.push_back(std::atoi(entry.path().filename().c_str()));
    }
    if (versions.empty())
      throw std::runtime_error(
          "no PostgreSQL server in /usr/lib/postgresql; set PGWEIR_TEST_PG_BIN");
    return "/usr/lib/postgresql/" +
           std::to_string(*std::max_element(versions.begin(), versions.end())) + "/bin";
  }();
  return path;
}

Cluster& Cluster::shared() {
  static const std::unique_ptr<Cluster> cluster = [] {
    const std::string from = shared_template();
    if (from.empty()) return std::unique_ptr<Cluster>(new Cluster(Listen::Loopback, Use::Shared));
    std::unique_ptr<Cluster> attached(new Cluster(Attached{}));
    const std::string slot = lock_free_slot(from);
    if (!attached->attach(slot)) attached->start_in_slot(from, slot);
    return attached;
  }();
  return *cluster;
}

Cluster::Cluster(Listen listen, Use use) : use_(use), owner_(true) {
  std::string from = shared_template();
  if (from.empty()) {
    template_ = make_template();
    from = template_;
  }
  copy_template(from);
  for (int node = 0; listen == Listen::Network && node < kNodes; ++node) {
    const std::string data = node_folder(folder_, node);
    std::ofstream(data + "/postgresql.conf", std::ios::app) << "listen_addresses = '*'\n";
    std::ofstream(data + "/pg_hba.conf", std::ios::app)
        << "host all,replication all samenet trust\n";
  }
  start_all();
}

void Cluster::start_all() {
  for (int node = 0; node < kNodes; ++node) launch(node);
  for (int node = 0; node < kNodes; ++node) start(node);
  wait_streaming();
  if (use_ == Use::Own) return;
  Connection(conninfo(0, "postgres")).must("ALTER ROLE app RESET synchronous_commit");
  wait_replayed();
}

Cluster::~Cluster() {
  if (!std::exchange(owner_, false)) return; // this may run after main(), and is no outage
  for (int node = kNodes - 1; node >= 0; --node) {
    if (!servers_.at(static_cast<std::size_t>(node)).running()) continue;
    kill_hard(node);
    keep_as_spare(node_folder(folder_, node));
  }
  if (::testing::Test::HasFailure()) {
    std::printf("logs of the test's servers: %s\n", folder_.c_str());
    for (int node = 0; node < kNodes; ++node) remove_folder(node_folder(folder_, node));
  } else {
    remove_folder(folder_);
  }
  if (!template_.empty()) remove_folder(template_);
}

void Cluster::copy_template(const std::string& from) {
  folder_ = make_folder("c");
  for (int node = 0; node < kNodes; ++node) {
    ports_.at(static_cast<std::size_t>(node)) = reserve_port();
    make_data_folder(from, node_folder(folder_, node));
    if (node != 0) write_file(node_folder(folder_, node) + "/standby.signal", "");
  }
  for (int node = 0; node < kNodes; ++node) point_to(node, 0);
}

// In the file that ALTER SYSTEM changes, so that this can.
void Cluster::point_to(int node, int primary) const {
  // What ALTER SYSTEM has set besides stays.
  const std::string file = node_folder(folder_, node) + "/postgresql.auto.conf";
  std::istringstream old(read_file(file));
  std::string kept;
  for (std::string line; std::getline(old, line);) {
    if (line.compare(0, 8, "primary_") != 0 && line.compare(0, 19, "default_transaction") != 0)
      kept += line + "\n";
  }
  write_file(file, kept +
                       "primary_conninfo = 'host=127.0.0.1 port=" + std::to_string(port(primary)) +
                       " user=postgres application_name=n" + std::to_string(node) + "'\n");
}

void Cluster::rebuild(int node, int primary) {
  if (servers_.at(static_cast<std::size_t>(node)).running()) stop(node);
  const std::string data = node_folder(folder_, node);
  remove_folder(data);
  must_run({postgres_bin() + "/pg_basebackup", "-D", data, "-X", "stream", "-c", "fast",
            "--no-sync", "-h", "127.0.0.1", "-p", std::to_string(port(primary)), "-U", "postgres"},
           folder_);
  write_file(data + "/standby.signal", "");
  point_to(node, primary);
  start(node);
}

std::vector<std::string> Cluster::server_command(int node) const {
  const std::string name = "n" + std::to_string(node);
  std::vector<std::string> argv{postgres_bin() + "/postgres",
                                "-D",
                                node_folder(folder_, node),
                                "-p",
                                std::to_string(port(node)),
                                "-k",
                                folder_,
                                "-c",
                                "cluster_name=" + name};
  if (use_ == Use::Shared) {
    argv.insert(argv.end(), {"-c", "synchronous_standby_names=2 (n1, n2)", "-c",
                             "recovery_min_apply_delay=20ms"});
  }
  return argv;
}

std::string Cluster::conninfo(int node, const std::string& user,
                              const std::string& database) const {
  const bool waits_for_replay = use_ == Use::Shared && node == 0 && user == "app";
  return "host=127.0.0.1 port=" + std::to_string(port(node)) + " user=" + user +
         " dbname=" + database + " connect_timeout=30 gssencmode=disable" +
         (waits_for_replay ? " options=-csynchronous_commit=remote_apply" : "");
}

void Cluster::launch(int node) {
  ChildProcess& server = servers_.at(static_cast<std::size_t>(node));
  if (server.running()) return;
  SpawnOptions options;
  options.argv = server_command(node);
  options.folder = folder_;
  options.environment = {{"LC_ALL", "C.UTF-8"}};
  options.output = folder_ + "/log" + std::to_string(node);
  options.death_signal = owner_ ? SIGQUIT : 0; // immediate shutdown
  server = ChildProcess(options);
}

bool Cluster::answers(int node) const {
  return PQping(conninfo(node, "postgres", "postgres").c_str()) == PQPING_OK;
}

void Cluster::start(int node) {
  launch(node);
  // A ping starts a server process even if it is refused, so the pid file's status is read first.
  const auto is_ready = [&] {
    const std::string status = read_file(node_folder(folder_, node) + "/postmaster.pid");
    return status.ends_with("\nready   \n") && answers(node);
  };
  if (!wait_until(is_ready)) throw std::runtime_error("server does not start:\n" + log(node));
}

void Cluster::stop(int node) {
  provoke("@outage");
  ChildProcess& server = servers_.at(static_cast<std::size_t>(node));
  server.signal(SIGINT);
  if (!server.wait()) throw std::runtime_error("server does not stop:\n" + log(node));
}

void Cluster::kill_hard(int node) {
  if (owner_) provoke("@outage");
  ChildProcess& server = servers_.at(static_cast<std::size_t>(node));
  if (!server.running()) return;
  // Frozen first, so that nothing is forked between the look and the kill.
  server.signal(SIGSTOP);
  const std::vector<pid_t> tree = process_tree(server.pid());
  // No process may react to the death of the postmaster.
  for (const pid_t pid : tree) ::kill(pid, SIGSTOP);
  for (const pid_t pid : tree) ::kill(pid, SIGKILL);
  server.wait();
  wait_until([&] { return std::none_of(tree.begin(), tree.end(), process_exists); });
  remove_shared_memory(node_folder(folder_, node));
  std::error_code ignored;
  fs::remove(node_folder(folder_, node) + "/postmaster.pid", ignored);
}

void Cluster::kill_postmaster(int node) {
  provoke("@outage");
  ChildProcess& server = servers_.at(static_cast<std::size_t>(node));
  server.signal(SIGKILL);
  server.wait();
}

void Cluster::freeze(int node) {
  provoke("@outage");
  for (const pid_t pid : process_tree(servers_.at(static_cast<std::size_t>(node)).pid()))
    ::kill(pid, SIGSTOP);
}

void Cluster::thaw(int node) {
  for (const pid_t pid : process_tree(servers_.at(static_cast<std::size_t>(node)).pid()))
    ::kill(pid, SIGCONT);
}

void Cluster::promote(int node) {
  provoke("@outage");
  Connection connection(conninfo(node, "postgres", "postgres"));
  EXPECT_EQ(connection.value("SELECT pg_promote(true, 60)"), "t");
}

void Cluster::wait_streaming(int standbys) const {
  std::optional<Connection> primary;
  expect_soon("standbys stream", [&] {
    if (!primary || !primary->ok()) primary.emplace(conninfo(0, "postgres", "postgres"));
    return primary->ok() &&
           primary->exec("SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming'")
                   .value() == std::to_string(standbys);
  });
}

void Cluster::wait_replayed(std::initializer_list<int> standbys) const {
  Connection primary(conninfo(0, "postgres", "postgres"));
  // An idle primary does not send WAL that no commit has flushed, so commit a marker.
  primary.must("SET synchronous_commit = local");
  const std::string lsn = primary.value("SELECT pg_logical_emit_message(true, 'test', '')");
  for (const int node : standbys) {
    Connection standby(conninfo(node, "postgres", "postgres"));
    expect_soon("node " + std::to_string(node) + " replays", [&] {
      return standby.exec("SELECT pg_last_wal_replay_lsn() >= '" + lsn + "'").value() == "t";
    });
  }
}

bool Cluster::attach(const std::string& slot) {
  std::ifstream file(slot);
  file >> folder_;
  for (int node = 0; node < kNodes; ++node) {
    file >> ports_.at(static_cast<std::size_t>(node));
    if (!file || postmaster_of(node_folder(folder_, node)) == 0) return false;
  }
  return true;
}

void Cluster::start_in_slot(const std::string& from, const std::string& slot) {
  remove_cluster_of_slot(slot);
  copy_template(from);
  std::string record = folder_;
  for (const int port : ports_) record += "\n" + std::to_string(port);
  write_file(slot, record);
  start_all();
  for (ChildProcess& server : servers_) server.detach();
}

// --- the programs of the fixtures

int Cluster::start_shared() {
  stop_shared();
  std::ofstream file(state_file());
  file << make_template() << std::endl;
  return file ? 0 : 1;
}

int Cluster::stop_shared() {
  const std::string folder = shared_template();
  if (folder.empty()) return 0;
  for (int slot = 0; fs::exists(slot_file(folder, slot)); ++slot)
    remove_cluster_of_slot(slot_file(folder, slot));
  remove_folder(folder);
  fs::remove(state_file());
  return 0;
}

} // namespace weir::test
