#include "parent/pgpool_paths.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <filesystem>

namespace weir::cli {

std::string default_config_file(std::string_view program, const std::string& own,
                                const PathTest& exists) {
  if (std::filesystem::path(program).filename() != "pgpool" || exists(own)) return own;
  // Debian, the RPM packages, and a build from source
  for (const char* directory : {"/etc/pgpool2", "/etc/pgpool-II", "/usr/local/etc"}) {
    std::string file = fmt::format("{}/pgpool.conf", directory);
    if (exists(file)) return file;
  }
  return own;
}

void use_debian_paths(config::Config& config, const PathTest& is_writable) {
  const std::string run = "/var/run/postgresql";
  if (!config.file.starts_with("/etc/pgpool2/") || !is_writable(run)) return;
  const std::string pid_directory = std::filesystem::path(config.pid_file_name).parent_path();
  if (!config.sources.contains("pid_file_name") && !is_writable(pid_directory))
    config.pid_file_name = config.overrides["pid_file_name"] = run + "/pgpool.pid";
  for (const auto& [name, directories] :
       {std::pair("unix_socket_directories", &config.unix_socket_directories),
        std::pair("pcp_socket_dir", &config.pcp_socket_dir)}) {
    if (config.sources.contains(name)) continue;
    directories->push_back(run);
    config.overrides[name] = fmt::format("{}", fmt::join(*directories, ","));
  }
}

} // namespace weir::cli
