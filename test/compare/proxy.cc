#include "test/compare/proxy.h"

#include <algorithm>
#include <cstdlib>
#include <stdexcept>
#include <utility>

namespace weir::compare {
namespace {

// pgweir takes the dialect from the name.
std::string file_name(File file) {
  if (file == File::PgBouncer) return "pgbouncer.ini";
  return file == File::Pgpool ? "pgpool.conf" : "plain.conf";
}

std::string lines_from_environment() {
  const char* set = std::getenv("PGWEIR_TEST_SETTINGS");
  std::string lines = set != nullptr ? set : "";
  std::ranges::replace(lines, ';', '\n');
  return lines + "\n";
}

} // namespace

Proxy::Proxy(const test::Cluster& cluster, File file, test::Settings settings, std::uint64_t seed) {
  for (int node = 0; node < test::kNodes; ++node) {
    nodes_.emplace_back(cluster.port(node), ++seed);
    settings.emplace("backend_port" + std::to_string(node), std::to_string(nodes_.back().port()));
  }
  if (file == File::Init) {
    pgweir_ = std::make_unique<test::Pgweir>(cluster, settings);
  } else {
    pgweir_ = std::make_unique<test::Pgweir>(cluster, test::Settings{}, test::Pgweir::Unstarted{});
    start_minimal(file, std::move(settings));
  }
  front_ = std::make_unique<test::StreamCutter>(pgweir_->port(), ++seed);
}

void Proxy::start_minimal(File file, test::Settings settings) {
  const bool is_ini = file == File::PgBouncer;
  const auto quoted = [is_ini](const std::string& text) {
    return is_ini ? text : "'" + text + "'";
  };
  const std::string& folder = pgweir_->folder();
  const std::string port = std::to_string(pgweir_->port());
  for (int node = 0; node < test::kNodes; ++node) {
    settings.emplace("backend_hostname" + std::to_string(node), quoted("127.0.0.1"));
    settings.emplace("backend_weight" + std::to_string(node), node == 0 ? "0" : "1");
  }
  if (file != File::PlainWithoutCheckUser) settings.emplace("sr_check_user", quoted("weir_check"));
  settings.insert({{"work_dir", quoted(folder)}, {"log_per_node_statement", "on"}});

  std::string text;
  if (is_ini) {
    text = "[databases]\n* =\n[pgbouncer]\n";
    settings.insert({{"listen_addr", "127.0.0.1"},
                     {"listen_port", port},
                     {"unix_socket_dir", folder},
                     {"pidfile", pgweir_->pid_file()},
                     {"auth_type", "trust"},
                     {"auth_file", "userlist.txt"},
                     {"pool_mode", "transaction"}});
    pgweir_->add_file("userlist.txt", "\"app\" \"\"\n\"cmp_other\" \"\"\n");
    test::give_to_server_user(folder + "/userlist.txt");
  } else {
    settings.insert({{"listen_addresses", "'127.0.0.1'"},
                     {"port", port},
                     {"unix_socket_directories", quoted(folder)},
                     {"pcp_listen_addresses", "''"},
                     {"pcp_socket_dir", quoted(folder)},
                     {"pid_file_name", quoted(pgweir_->pid_file())}});
  }
  for (const auto& [name, value] : settings) text.append(name).append(" = ").append(value) += '\n';

  const std::string path = folder + "/" + file_name(file);
  pgweir_->add_file(file_name(file), text + lines_from_environment());
  test::give_to_server_user(path);
  pgweir_->launch_with({"-n", "-f", path});
  if (!pgweir_->wait_ready()) throw std::runtime_error("pgweir did not start:\n" + pgweir_->log());
}

std::string Proxy::conninfo(const std::string& user, const std::string& database) const {
  return pgweir_->conninfo(user, database) + " port=" + std::to_string(front_->port());
}

} // namespace weir::compare
