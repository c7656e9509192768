#include "test/support/pgweir.h"
#include "test/support/paths.h"

#include <gtest/gtest.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <sstream>
#include <stdexcept>

#include "common/base/ascii.h"
#include "test/support/init_settings.h"
#include "test/support/provoked_events.h"
#include "test/support/wait.h"

namespace weir::test {
namespace fs = std::filesystem;
namespace {

// Log text that reports a sanitizer finding, a failed assertion or a crash.
std::vector<std::string> fault_markers(bool crashes_expected) {
  std::vector<std::string> markers{"Sanitizer", "runtime error:", "check failed", "PANIC"};
  if (crashes_expected) return markers;
  for (const int number : {SIGSEGV, SIGABRT, SIGBUS, SIGILL, SIGFPE, SIGTRAP, SIGSYS})
    markers.push_back(" by signal " + std::to_string(number) + " (");
  return markers;
}

std::string quoted(const std::string& text) {
  return "'" + text + "'";
}

// init's file, changed only in what a test needs in order to run it and to observe it.
Settings default_settings(const Cluster& cluster, const std::string& folder, int port) {
  Settings settings{
      {"listen_addresses", "'127.0.0.1'"},
      {"port", std::to_string(port)},
      {"unix_socket_directories", quoted(folder)},
      {"pcp_listen_addresses", "''"},
      {"pcp_socket_dir", quoted(folder)},
      {"pid_file_name", quoted(folder + "/pgweir.pid")},
      {"work_dir", quoted(folder)},
      {"log_per_node_statement", "on"},
      {"log_line_prefix", "'%m [%p] %P '"},
      {"num_init_children", "2"}, // on any number of cores
      // Otherwise the number of server logins would depend on how long the test has run.
      {"login_cache_ttl", "1h"},
  };
  settings.merge(init_settings(cluster));
  settings.erase("http_port");
  settings.erase("logfile");
  return settings;
}

// The program in the file system of the tests' folders, where they can link to it. It is copied
// once for all tests, and again after a rebuild. Empty if the tests share no folder.
std::string shared_copy_of(const std::string& program) {
  const std::string folder = shared_template();
  if (folder.empty()) return {};
  std::string copy = folder + "/program" + std::to_string(std::hash<std::string>()(program));
  const auto built_at = fs::last_write_time(program);
  std::error_code missing;
  if (fs::last_write_time(copy, missing) == built_at) return copy;
  const std::string partial = copy + "." + std::to_string(::gettid());
  fs::copy_file(program, partial, fs::copy_options::overwrite_existing);
  fs::last_write_time(partial, built_at);
  fs::rename(partial, copy);
  return copy;
}

} // namespace

std::string program_under_test(const std::string& name) {
  const char* set = std::getenv("PGWEIR_TEST_BINARY");
  if (set == nullptr) return test::binary_dir() + "/" + name;
  const fs::path server = fs::absolute(set);
  return name == "pgweir" ? server : server.parent_path() / name;
}

bool program_is_sanitized() {
  static const bool sanitized =
      read_file(program_under_test()).find("__asan_init") != std::string::npos;
  return sanitized;
}

Pgweir::Pgweir(const Cluster& cluster, const Settings& changes, Unstarted)
    : cluster_(cluster), folder_(make_folder("w")), port_(reserve_port()),
      settings_(default_settings(cluster, folder_, port_)) {
  const bool is_pgpool_run = std::getenv("PGWEIR_TEST_PGPOOL_DEFAULTS") != nullptr;
  const auto complete = is_pgpool_run ? with_pgpool_defaults : with_patient_reads;
  for (const auto& [name, value] : complete(changes)) set(name, value);
  if (std::getenv("PGWEIR_TEST_HOST_ENTRY") != nullptr) {
    for (const auto& [name, value] : with_host_entry(cluster)) set(name, value);
    if (settings_.contains("admin_users") && !settings_.contains("auth_type")) {
      set("auth_type", "trust"); // no node can check a login to the console
      set("pool_passwd", "");
    }
  }
  if (const char* text = std::getenv("PGWEIR_TEST_SETTINGS")) {
    std::istringstream in(text);
    for (std::string name, value; std::getline(in, name, '=') && std::getline(in, value, ';');)
      set(name, value);
  }
  write_config();
  for (int node = 0; node < kNodes; ++node) {
    const std::string file = cluster.socket_folder() + "/log" + std::to_string(node);
    std::error_code missing;
    if (const auto size = fs::file_size(file, missing); !missing) server_logs_[file] = size;
  }
  // A name of its own tells the processes of this instance from those of all others.
  binary_ = folder_ + "/pgweir";
  std::error_code error;
  fs::create_hard_link(program_under_test(), binary_, error);
  if (error) fs::create_hard_link(shared_copy_of(program_under_test()), binary_, error);
  if (error) fs::copy_file(program_under_test(), binary_);
}

Pgweir::Pgweir(const Cluster& cluster, const Settings& changes)
    : Pgweir(cluster, changes, Unstarted{}) {
  start();
}

Pgweir::~Pgweir() {
  if (process_.running()) {
    stop();
  } else {
    expect_clean_log();
  }
  expect_declared_events(log());
  expect_no_trap();
  for (const pid_t pid : processes()) ::kill(pid, SIGKILL);
  if (::testing::Test::HasFailure()) {
    const std::string text = log();
    constexpr std::size_t kShown = 6000;
    std::printf("--- end of %s/log:\n%s\n---\n", folder_.c_str(),
                text.substr(text.size() > kShown ? text.size() - kShown : 0).c_str());
  } else {
    remove_folder(folder_);
  }
}

Settings with_host_entry(const Cluster& cluster, Settings settings) {
  for (int node = 0; node < kNodes; ++node) {
    for (const char* name : {"backend_hostname", "backend_port", "backend_weight"})
      settings[name + std::to_string(node)] = "";
  }
  settings["sr_check_user"] = "";
  settings[kAnyDatabase] = "host=127.0.0.1 port=" + std::to_string(cluster.port(0));
  return settings;
}

void Pgweir::set(const std::string& name, const std::string& value) {
  if (value.empty()) {
    settings_.erase(name);
  } else {
    settings_[name] = value;
  }
  write_config();
}

void Pgweir::write_config() const {
  std::string text;
  std::string sections;
  for (const auto& [name, value] : settings_)
    (name.starts_with('[') ? sections : text) += name + " = " + value + "\n";
  text += sections;
  write_file(config_file() + ".new", text); // a running reload must not read half a file
  fs::rename(config_file() + ".new", config_file());
}

void Pgweir::add_file(const std::string& name, const std::string& text) const {
  write_file(folder_ + "/" + name, text);
  ::chmod((folder_ + "/" + name).c_str(), 0600);
}

void Pgweir::launch(const std::vector<std::string>& more, SpawnOptions options) {
  std::vector<std::string> arguments{"-n", "-f", config_file()};
  arguments.insert(arguments.end(), more.begin(), more.end());
  launch_with(arguments, std::move(options));
}

void Pgweir::launch_with(const std::vector<std::string>& arguments, SpawnOptions options) {
  options.argv = {binary_};
  options.argv.insert(options.argv.end(), arguments.begin(), arguments.end());
  options.folder = folder_;
  options.output = folder_ + "/log";
  process_ = ChildProcess(options);
}

bool Pgweir::wait_ready(std::chrono::milliseconds patience) {
  wait_until([this] { return fs::exists(pid_file()) || !process_.running(); }, patience);
  return process_.running() && fs::exists(pid_file());
}

void Pgweir::start(const std::vector<std::string>& options) {
  launch(options);
  if (!wait_ready()) throw std::runtime_error("pgweir did not get ready:\n" + log());
  // Asking whether a node answers starts a server process, so the log is read first.
  const auto await = [this](int node, const std::string& line) {
    // Earlier releases write "is Up".
    const auto is_logged = [&] {
      const std::string text = lower(log());
      const std::string fenced = ":" + std::to_string(cluster_.port(node)) + ") is fenced";
      return text.find(line) != text.npos ||
             (line.ends_with("up") && text.find(fenced) != text.npos);
    };
    if (!wait_until(is_logged, std::chrono::milliseconds(50)) && cluster_.answers(node))
      expect_soon("the log has: " + line, is_logged);
  };
  for (int node = 0; node < kNodes; ++node) {
    const auto port = settings_.find("backend_port" + std::to_string(node));
    if (port != settings_.end())
      await(node, "node " + std::to_string(node) + " (127.0.0.1:" + port->second + ") is up");
  }
  if (!settings_.contains(kAnyDatabase)) await(0, "is the primary");
}

std::string Pgweir::socket_path() const {
  return folder_ + "/.s.PGSQL." + std::to_string(port_);
}

std::string Pgweir::conninfo(const std::string& user, const std::string& database) const {
  return "host=127.0.0.1 port=" + std::to_string(port_) + " user=" + user + " dbname=" + database +
         " connect_timeout=60";
}

std::string Pgweir::socket_conninfo(const std::string& user, const std::string& database) const {
  return "host=" + folder_ + " port=" + std::to_string(port_) + " user=" + user +
         " dbname=" + database + " connect_timeout=60";
}

void Pgweir::reload(int expected_status) {
  write_config();
  SpawnOptions options;
  options.argv = {binary_, "-f", config_file(), "reload"};
  const Output output = run(options);
  EXPECT_EQ(output.code, expected_status) << output.out;
}

std::vector<pid_t> Pgweir::processes_named(const std::string& word) const {
  std::vector<pid_t> result;
  for (const pid_t each : processes()) {
    const std::string title = command_line(each);
    // The path of the program may hold any word.
    if (each != pid() && title.find(binary_) == std::string::npos &&
        title.find(word) != std::string::npos) {
      result.push_back(each);
    }
  }
  return result;
}

void Pgweir::stop(int number) {
  process_.signal(number);
  const auto status = process_.wait();
  if (!status) {
    ADD_FAILURE() << "pgweir does not stop on signal " << number;
    process_.kill_and_reap();
  } else {
    EXPECT_TRUE(WIFEXITED(*status) && WEXITSTATUS(*status) == 0) << "status " << *status;
  }
  expect_nothing_left();
  expect_clean_log();
}

void Pgweir::expect_nothing_left() const {
  expect_soon("all processes of pgweir are gone", [this] { return processes().empty(); });
  EXPECT_FALSE(fs::exists(socket_path()));
  EXPECT_FALSE(fs::exists(pid_file()));
}

void Pgweir::expect_clean_log() const {
  constexpr std::size_t kReportBytes = 4000;
  const std::string text = log();
  for (const std::string& marker : fault_markers(crashes_expected_)) {
    const std::size_t at = text.find(marker);
    if (at == std::string::npos) continue;
    ADD_FAILURE() << "pgweir reported a fault:\n"
                  << text.substr(text.rfind('\n', at) + 1, kReportBytes);
    return;
  }
}

void Pgweir::expect_no_trap() const {
  for (const auto& [file, size] : server_logs_) {
    std::ifstream log(file);
    log.seekg(static_cast<std::streamoff>(size));
    for (std::string line; std::getline(log, line);) {
      if (line.find("is only a shell") == std::string::npos) continue;
      std::string statement;
      std::getline(log, statement);
      ADD_FAILURE() << "a statement has trusted search_path:\n" << line << "\n" << statement;
      return;
    }
  }
}

static constexpr std::string_view kDiscarded = "discarded the reply of backend pid ";

long Pgweir::discarded_reads() const {
  const std::string text = log();
  long count = 0;
  for (std::size_t at = 0; (at = text.find(kDiscarded, at)) != std::string::npos; ++at) ++count;
  return count;
}

std::vector<NodeStatement> Pgweir::statements(const std::string& mark) const {
  // "... DB node id: 1 backend pid: 4711 statement: SELECT 1", which may be a very long line.
  static constexpr std::string_view kNode = "DB node id: ";
  static constexpr std::string_view kPid = " backend pid: ";
  static constexpr std::string_view kText = " statement: ";
  std::vector<NodeStatement> result;
  std::istringstream lines(log());
  for (std::string line; std::getline(lines, line);) {
    if (const std::size_t discarded = line.find(kDiscarded); discarded != std::string::npos) {
      const int pid = std::atoi(line.c_str() + discarded + kDiscarded.size());
      const auto last = std::find_if(result.rbegin(), result.rend(),
                                     [pid](auto& one) { return one.backend_pid == pid; });
      if (last != result.rend()) result.erase(std::prev(last.base()));
      continue;
    }
    const std::size_t node = line.find(kNode);
    const std::size_t pid = node == std::string::npos ? node : line.find(kPid, node);
    const std::size_t at = pid == std::string::npos ? pid : line.find(kText, pid);
    if (at == std::string::npos) continue;
    const std::string text = line.substr(at + kText.size());
    if (text.starts_with("Parse: ")) continue;
    result.push_back({std::atoi(line.c_str() + node + kNode.size()),
                      std::atoi(line.c_str() + pid + kPid.size()), text});
  }
  std::erase_if(result, [&](auto& one) { return one.text.find(mark) == std::string::npos; });
  return result;
}

std::vector<int> Pgweir::nodes_of(const std::string& mark) const {
  std::vector<int> nodes;
  for (const NodeStatement& statement : statements(mark)) nodes.push_back(statement.node);
  return nodes;
}

int Pgweir::node_of(Connection& connection, const std::string& sql) {
  static std::atomic<int> serial{0};
  const std::string mark = "mark " + std::to_string(++serial) + " end";
  connection.exec(sql + " /* " + mark + " */");
  const auto nodes = nodes_of(mark);
  return nodes.empty() ? -1 : nodes.back();
}

bool Pgweir::reaches_standby(Connection& connection, const std::string& sql) {
  constexpr std::chrono::seconds kLookups{30};
  return wait_until([&] { return node_of(connection, sql) > 0; }, kLookups);
}

} // namespace weir::test
