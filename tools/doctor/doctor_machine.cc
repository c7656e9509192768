#include "tools/doctor/doctor_machine.h"

#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <filesystem>

#include "common/base/io/inet_address.h"
#include "common/base/user_name.h"
#include "common/config/foreign_files.h"
#include "common/config/topology.h"
#include "common/process/descriptors.h"
#include "parent/listen_sockets.h"
#include "parent/log_rotation.h"
#include "parent/pid_file.h"
#include "tools/deploy/member_certificate.h"
#include "tools/doctor/doctor_vip.h"
#include "watchdog/settings.h"

namespace weir::tools {
namespace {

// pgweir creates some directories itself, so the parent of those may do.
void check_directory(DoctorReport& report, const char* purpose, const std::filesystem::path& path,
                     bool created) {
  std::filesystem::path tested = path;
  while (created && ::access(tested.c_str(), F_OK) != 0 && tested != tested.root_path())
    tested = tested.parent_path();
  report.check(::access((tested / ".").c_str(), W_OK) == 0,
               fmt::format("write access to {} ({})", path.string(), purpose),
               fmt::format("install -d -o {} {}, with the user that runs pgweir",
                           ::geteuid() != 0 ? user_name(::geteuid()) : "pgweir", path.string()));
}

void check_ports(const config::Config& config, DoctorReport& report) {
  config::Config tcp = config;
  tcp.unix_socket_directories = tcp.pcp_socket_dir = {};
  parent::ListenSockets sockets;
  Status opened = sockets.open(tcp);
  if (opened) opened = sockets.open_pcp(tcp);
  if (opened) opened = sockets.open_http(tcp);
  const bool may_be_pgweir = !opened && config.pid_file_name.empty() &&
                             opened.error().message.ends_with(std::strerror(EADDRINUSE));
  if (may_be_pgweir)
    return DoctorReport::warn(
        "a port is in use. That is expected if pgweir is running, which doctor cannot "
        "check without a pid file: " +
        opened.error().message);
  report.check(opened.has_value(), opened ? "the ports are free" : opened.error().message,
               "stop the program that uses it, or change port, pcp_port or http_port");
}

void check_watchdog(const config::Config& config, DoctorReport& report) {
  // The others may be witnesses, which have no clients.
  const auto self = static_cast<std::size_t>(config::read_own_id(config).value_or(0));
  for (const std::string& host : deploy::members_missing_in_certificate(config)) {
    if (host == config.pgweirs.at(self).hostname)
      DoctorReport::warn("the certificate for clients does not name this member, " + host,
                         "replace it if clients connect to that address with verify-full");
  }
  if (config.wd_etcd == "managed")
    report.check(has_program("etcd"), "the program etcd",
                 "install etcd 3.4 or later (Debian: etcd-server; RHEL: see doc/installation.md)");
  if (config.delegate_ip.empty()) return;
  if (config.sources.contains("if_up_cmd")) {
    const std::string obstacle = watchdog::vip_obstacle(config);
    if (!obstacle.empty())
      return report.add(findings::finding<findings::Kind::VipUnusable>(obstacle));
  } else {
    report.check(has_program("ip"), "the program ip", "install iproute2 (RHEL: iproute)");
    report.check(!interface_for(config.delegate_ip).empty(),
                 "an interface in the network of " + config.delegate_ip,
                 "choose delegate_ip in one of this machine's networks, or set if_up_cmd");
  }
  if (config::is_foreign_file(config) && !is_for_own_unit(config))
    return check_vip_privileges(config, report);
  if (!may_set_addresses() && !config.sources.contains("if_up_cmd"))
    DoctorReport::warn(
        "this process lacks CAP_NET_ADMIN, which the virtual IP needs; pgweir.service grants it");
}

} // namespace

bool is_for_own_unit(const config::Config& config) {
  return config.file == "/etc/pgweir/pgweir.conf";
}

bool has_program(const std::string& name) {
  if (name.starts_with('/')) return ::access(name.c_str(), X_OK) == 0;
  return std::ranges::any_of(
      std::array{"/usr/bin/", "/usr/sbin/", "/usr/local/bin/", "/usr/local/sbin/", "/bin/",
                 "/sbin/"},
      [&](const char* dir) { return ::access((dir + name).c_str(), X_OK) == 0; });
}

void check_machine(const config::Config& config, bool before_takeover, DoctorReport& report) {
  if (::geteuid() == 0 && !before_takeover)
    DoctorReport::warn("root can access any file; run doctor as the user that runs pgweir");
  const std::filesystem::path pid_file = config.resolve_path(config.pid_file_name);
  if (!config.pid_file_name.empty())
    check_directory(report, "pid_file_name", pid_file.parent_path(), false);
  check_directory(report, "work_dir", config.resolve_path(config.work_dir), true);
  for (const std::string& directory : config.unix_socket_directories)
    check_directory(report, "unix_socket_directories", directory, false);
  for (const std::string& directory : config.pcp_socket_dir)
    check_directory(report, "pcp_socket_dir", directory, false);
  if (const std::string directory = parent::log_directory(config); !directory.empty())
    check_directory(report, "log files", directory, config.logging_collector);
  if (!before_takeover && parent::running_pid(pid_file, false) == 0) check_ports(config, report);
  const std::int64_t limit = process::raise_descriptor_limit();
  const std::string shortage =
      process::descriptor_warning(limit, config.num_init_children, config.max_client_conn,
                                  process::connections_per_client(config));
  report.check(shortage.empty(), fmt::format("open-file limit {}", limit), shortage);
  if (config.use_watchdog) check_watchdog(config, report);
}

} // namespace weir::tools
