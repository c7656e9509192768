// "pgweir export" and "pgweir install".
#include <unistd.h>

#include "common/security/load.h"
#include "parent/passphrase.h"
#include "parent/password_key.h"
#include "parent/reloader.h"
#include "tools/deploy/commands.h"
#include "tools/deploy/hosts.h"
#include "tools/init/init_rejoin.h"
#include "tools/rejoin/machine.h"
#include "tools/rejoin/report.h"

namespace weir::deploy {
namespace {

constexpr const char* kMemberFile = "pgpool_node_id";

Status add_server_files(const config::Config& config, Bundle& bundle) {
  const fs::path servers = config.resolve_path(tools::kRejoinFile);
  if (!fs::exists(servers))
    return rejoin::refusal(
        fmt::format("{} does not exist", servers.string()),
        "pgweir init --auto-promote writes it when it creates the role pgweir_rejoin. See \"An existing installation\" in doc/installation.md.");
  const auto conninfo =
      rejoin::parse_conninfo(bundle.files[tools::kRejoinFile] = read_existing(servers));
  if (!conninfo) return fail(conninfo.error());
  for (const auto& [keyword, file] : {std::pair{"sslrootcert", config.server_tls_ca_file},
                                      {"sslcert", config.server_tls_cert_file},
                                      {"sslkey", config.server_tls_key_file}}) {
    const fs::path path = config.resolve_path(file);
    if (conninfo->contains(keyword) && !file.empty() && fs::exists(path))
      bundle.files[keyword] = read_existing(path);
  }
  return {};
}

// The files that a start reads. Those outside the configuration's directory belong to the machine.
Status add_proxy_files(const config::Config& config, security::Inputs& inputs, Bundle& bundle) {
  const auto key = cli::read_password_key("");
  if (!key) return fail(key.error());
  WEIR_TRY(parent::await_passphrase(config, inputs));
  WEIR_TRY(security::load(config, inputs, *key, nullptr));
  std::map<std::string, std::string> files = inputs.files();
  for (const std::string& name :
       {std::string(tools::kRejoinFile), std::string(tools::kClientCaFile),
        std::string(tools::kClientCaSeedFile), config.pcp_conf_file, config.wd_etcd_ca_file,
        config.wd_etcd_cert_file, config.wd_etcd_key_file}) {
    const std::string path = config.resolve_path(name);
    if (!name.empty() && fs::is_regular_file(path)) files[path] = read_existing(path);
  }
  const fs::path directory = fs::path(config.file).parent_path().lexically_normal();
  for (auto& [name, text] : files) {
    const fs::path path = fs::path(name).lexically_normal();
    if (rejoin::is_within(path, directory)) {
      bundle.files[path.lexically_relative(directory)] = std::move(text);
    } else {
      fmt::print(stderr, "pgweir export: {} is outside {} and is left out\n", name,
                 directory.string());
    }
  }
  return {};
}

Result<std::size_t> member_number(const Options& options, const Bundle& bundle) {
  const auto number = options.member ? options.member : own_host(bundle.members);
  if (number && *number < bundle.members.size()) return *number;
  return rejoin::refusal(
      options.member ? "the configuration has no member of that number"
                     : "could not determine from this machine's addresses which member it is",
      "Give --member N, where hostnameN in the configuration is this machine.");
}

} // namespace

Status export_files(const Options& options) {
  if (::isatty(STDOUT_FILENO) != 0)
    return rejoin::refusal("the output has passwords and keys, and is not written to a terminal",
                           "Pipe it to pgweir install or pgweir prepare.");
  security::Inputs inputs;
  const config::LoadRequest request{fs::absolute(options.config_file), {}, {}};
  const config::LoadOutcome loaded = config::load_with(request, inputs.reader());
  if (loaded.config == nullptr)
    return rejoin::refusal(config::conf_error_text(loaded.errors.at(0)));
  const config::Config& config = *loaded.config;
  Bundle bundle;
  bundle.target = options.for_server ? Bundle::For::Server : Bundle::For::Proxy;
  for (const config::PgweirConfig& member : config.pgweirs) {
    if (config.use_watchdog) bundle.members.push_back(member.hostname);
  }
  WEIR_TRY(options.for_server ? add_server_files(config, bundle)
                              : add_proxy_files(config, inputs, bundle));
  if (std::fputs(bundle_text(bundle).c_str(), stdout) == EOF || std::fflush(stdout) != 0)
    return rejoin::failure("could not write the output");
  return {};
}

Status install_files(const Options& options, const Bundle& bundle) {
  const fs::path directory = fs::absolute(options.directory);
  std::map<std::string, std::string> files = bundle.files;
  const bool knows_its_number = !options.member && fs::exists(directory / kMemberFile);
  const bool may_keep_number = knows_its_number && !own_host(bundle.members);
  if (!bundle.members.empty() && !may_keep_number) {
    const auto number = member_number(options, bundle);
    if (!number) return fail(number.error());
    rejoin::say("This machine is member {} ({}).", *number, bundle.members[*number]);
    files[kMemberFile] = fmt::format("{}\n", *number);
  }
  std::vector<FileChange> changes;
  changes.reserve(files.size());
  for (auto& [name, text] : files)
    changes.emplace_back(directory / name, std::move(text), private_permissions(directory / name));
  WEIR_TRY(review(changes, options.overwrite || options.dry_run));
  if (options.dry_run) return {};
  for (const FileChange& change : changes) change.apply();
  rejoin::say("Done. Start pgweir, or reload it if it is running.");
  return {};
}

} // namespace weir::deploy
