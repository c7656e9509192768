#include "tools/console_client/instance.h"

#include <fmt/format.h>
#include <grp.h>
#include <pwd.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <filesystem>

#include "common/base/sqlstate.h"
#include "common/base/unique_fd.h"
#include "common/base/user_name.h"
#include "common/config/environment.h"
#include "common/config/loader.h"
#include "common/process/socket_options.h"
#include "parent/pgpool_paths.h"

namespace weir::console_client {
namespace {

constexpr const char* kPackageFile = "/etc/pgweir/pgweir.conf";
constexpr const char* kDemoDirectory = "/var/tmp/pgweir-demo";
constexpr const char* kUseSudo = "Run \"sudo pgweir console\".";

std::unexpected<Error> no_console(std::string message, std::string hint, std::string detail = {}) {
  return fail(make_error(sqlstate::kConnectionFailure, std::move(message), std::move(detail),
                         std::move(hint)));
}

// A container with a read-only root usually still has /dev/shm.
std::vector<std::string> private_directories(std::int64_t port) {
  return {fmt::format("/tmp/pgweir-{}", port), fmt::format("/dev/shm/pgweir-{}", port)};
}

bool uses_private_socket(const config::Config& config) {
  const auto source = config.sources.find("unix_socket_directories");
  const bool is_set = source != config.sources.end() && source->second == "environment";
  return config.file == config::kNoFile && !is_set;
}

// Returns the socket, or errno.
std::expected<UniqueFd, int> connect_to_socket(const std::string& directory, std::int64_t port) {
  sockaddr_un address{};
  const socklen_t size = process::unix_address(directory, port, address);
  if (size == 0) return std::unexpected(ENAMETOOLONG);
  UniqueFd fd(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0));
  const timeval limit{10, 0};
  for (const int option : {SO_SNDTIMEO, SO_RCVTIMEO})
    ::setsockopt(fd.get(), SOL_SOCKET, option, &limit, sizeof limit);
  if (::connect(fd.get(), reinterpret_cast<const sockaddr*>(&address), size) != 0)
    return std::unexpected(errno);
  return fd;
}

// The kernel attaches the sender's identity to the reply to an SSLRequest.
std::optional<uid_t> replying_user(int fd) {
  const int on = 1;
  ::setsockopt(fd, SOL_SOCKET, SO_PASSCRED, &on, sizeof on);
  constexpr std::array<unsigned char, 8> kSslRequest{0, 0, 0, 8, 0x04, 0xd2, 0x16, 0x2f};
  if (::send(fd, kSslRequest.data(), kSslRequest.size(), MSG_NOSIGNAL) < 0) return std::nullopt;
  char reply = 0;
  iovec data{&reply, 1};
  alignas(cmsghdr) std::array<char, CMSG_SPACE(sizeof(ucred))> control{};
  msghdr message{};
  message.msg_iov = &data;
  message.msg_iovlen = 1;
  message.msg_control = control.data();
  message.msg_controllen = control.size();
  if (::recvmsg(fd, &message, 0) != 1) return std::nullopt;
  const cmsghdr* header = CMSG_FIRSTHDR(&message);
  if (header == nullptr || header->cmsg_type != SCM_CREDENTIALS) return std::nullopt;
  ucred sender{};
  std::memcpy(&sender, CMSG_DATA(header), sizeof sender);
  return sender.uid;
}

std::optional<uid_t> serving_user(int fd) {
  ucred listener{};
  socklen_t size = sizeof listener;
  if (::getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &listener, &size) != 0) return std::nullopt;
  // With socket activation, systemd has opened the socket as root.
  return listener.uid == 0 ? replying_user(fd) : listener.uid;
}

Result<config::Config> load_config(const std::string& file, const Options& options) {
  config::LoadRequest request{file, config::pgweir_environment(), {}, options.dialect};
  if (file == config::kNoFile) {
    request.dialect = config::Dialect::Native;
  } else if (::access(file.c_str(), R_OK) != 0) {
    const int cause = errno;
    return no_console(fmt::format("could not read \"{}\": {}", file, std::strerror(cause)),
                      cause == EACCES ? kUseSudo : "Name the configuration file with -f.");
  } else {
    std::error_code ignored;
    request.path = std::filesystem::absolute(file, ignored);
  }
  const config::LoadOutcome outcome = config::load(request);
  if (outcome.config == nullptr)
    return no_console("could not load the configuration",
                      "Correct it, or run as the user of pgweir: "
                      "psql -h SOCKET_DIRECTORY -p PORT -U pgweir pgweir",
                      config::conf_error_text(outcome.errors.at(0)));
  config::Config config = *outcome.config;
  cli::use_debian_paths(config, [](const std::string&) { return true; });
  return config;
}

Result<Instance> instance_at(const std::string& directory, std::int64_t port) {
  const auto fd = connect_to_socket(directory, port);
  const auto user = fd ? serving_user(fd->get()) : std::nullopt;
  if (user) return Instance{directory, port, *user, {}};
  const int cause = fd ? ETIMEDOUT : fd.error();
  const std::string detail = fmt::format("Could not connect to \"{}/.s.PGSQL.{}\": {}.", directory,
                                         port, std::strerror(cause));
  if (cause == EACCES) return no_console("permission denied for the console", kUseSudo, detail);
  if (cause == ENOENT || cause == ECONNREFUSED)
    return no_console("pgweir is not running",
                      "Start it, or name the configuration file of a running instance with -f.",
                      detail);
  return no_console("pgweir does not answer", "See its log.", detail);
}

Result<Instance> instance_of(const std::string& file, const Options& options) {
  const auto config = load_config(file, options);
  if (!config) return fail(config.error());
  if (config->use_watchdog && config->wd_role == "witness")
    return no_console("a witness has no console", "Run the command on one of the proxies.");
  const std::vector<std::string> directories = uses_private_socket(*config)
                                                   ? private_directories(config->port)
                                                   : config->unix_socket_directories;
  if (directories.empty())
    return no_console(fmt::format("no Unix socket is configured in \"{}\"", file),
                      "Set unix_socket_directories and restart pgweir, or connect with psql to "
                      "the database pgweir as a user in admin_users.");
  std::optional<Error> first_error;
  for (const std::string& given : directories) {
    auto found =
        instance_at(given.starts_with('@') ? given : config->resolve_path(given), config->port);
    if (found) return found;
    if (!first_error) first_error = found.error();
  }
  return fail(first_error.value_or(Error{}));
}

bool may_exist(const std::string& file) {
  return ::access(file.c_str(), F_OK) == 0 || errno == EACCES;
}

// Any user can create this directory, and could then receive the commands for another instance.
bool demo_is_trusted() {
  struct stat status {};
  if (::lstat(kDemoDirectory, &status) != 0) return false;
  const passwd* servers_user = ::getpwnam("postgres"); // the owner if root ran ./quickstart
  const char* sudo_uid = std::getenv("SUDO_UID");
  return status.st_uid == ::geteuid() ||
         (servers_user != nullptr && status.st_uid == servers_user->pw_uid) ||
         (sudo_uid != nullptr && std::to_string(status.st_uid) == sudo_uid);
}

std::vector<std::string> other_usual_files() {
  std::vector<std::string> files{"pgweir.conf",                       // of init without the package
                                 "/etc/pgweir/config/pgweir.conf",    // of the Helm chart
                                 "/controller/configs/pgbouncer.ini", // of CloudNativePG
                                 fmt::format("{}/pgweir.conf", kDemoDirectory),
                                 "/etc/pgbouncer/pgbouncer.ini",
                                 "/etc/pgpool2/pgpool.conf",
                                 "/etc/pgpool-II/pgpool.conf",
                                 "/usr/local/etc/pgpool.conf"};
  std::erase_if(files, [](const std::string& file) {
    return !may_exist(file) || (file.starts_with(kDemoDirectory) && !demo_is_trusted());
  });
  if (config::names_a_node(config::pgweir_environment()))
    files.emplace(files.begin(), config::kNoFile);
  return files;
}

} // namespace

Result<Instance> find_instance(const Options& options) {
  if (!options.config_file.empty()) return instance_of(options.config_file, options);
  // If the package's instance is stopped, its commands must not go to another one.
  if (may_exist(kPackageFile)) return instance_of(kPackageFile, options);
  std::optional<Error> first_error;
  for (const std::string& file : other_usual_files()) {
    Result<Instance> found = instance_of(file, options);
    if (found && file != config::kNoFile) found->guessed_file = file;
    if (found) return found;
    if (!first_error) first_error = found.error();
  }
  if (first_error) return fail(*first_error);
  return no_console(fmt::format("there is no configuration file \"{}\"", kPackageFile),
                    "Name the configuration file with -f.");
}

Status become_user_of(const Instance& instance) {
  const uid_t self = ::geteuid();
  if (self == instance.user) return {};
  if (self != 0)
    return no_console("permission denied for the console", kUseSudo,
                      fmt::format("pgweir runs as user \"{}\", and you are \"{}\".",
                                  user_name(instance.user), user_name(self)));
  // A container's user may have no entry in /etc/passwd.
  constexpr gid_t kNoGroup = 65534;
  const passwd* entry = ::getpwuid(instance.user);
  const gid_t group = entry != nullptr ? entry->pw_gid : kNoGroup;
  const int grouped =
      entry != nullptr ? ::initgroups(entry->pw_name, group) : ::setgroups(0, nullptr);
  if (grouped != 0 || ::setgid(group) != 0 || ::setuid(instance.user) != 0) {
    const std::string cause = std::strerror(errno);
    return no_console(
        fmt::format("could not switch to user \"{}\": {}", user_name(instance.user), cause),
        "Run the command as that user.");
  }
  // That user must not reach root's terminal by tracing this process.
  ::prctl(PR_SET_DUMPABLE, 0);
  return {};
}

void add_private_socket(config::Config& config) {
  if (!uses_private_socket(config)) return;
  for (const std::string& directory : private_directories(config.port)) {
    ::mkdir(directory.c_str(), S_IRWXU);
    struct stat status {};
    const bool is_private = ::lstat(directory.c_str(), &status) == 0 && S_ISDIR(status.st_mode) &&
                            status.st_uid == ::geteuid() &&
                            (status.st_mode & (S_IRWXG | S_IRWXO)) == 0;
    if (!is_private || ::access(directory.c_str(), W_OK) != 0) continue;
    // Instances on different addresses, or with so_reuseport, can have the same port.
    if (connect_to_socket(directory, config.port)) return;
    config.unix_socket_directories = {directory};
    config.overrides["unix_socket_directories"] = directory; // survives a reload
    return;
  }
}

void remove_private_socket(const config::Config& config) {
  if (!uses_private_socket(config)) return;
  for (const std::string& directory : config.unix_socket_directories) ::rmdir(directory.c_str());
}

} // namespace weir::console_client
