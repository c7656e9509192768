// "pgweir prepare".
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>

#include "common/base/text_lines.h"
#include "tools/deploy/commands.h"
#include "tools/deploy/hosts.h"
#include "tools/deploy/units.h"
#include "tools/init/init_rejoin.h"
#include "tools/rejoin/local_server.h"
#include "tools/rejoin/report.h"

namespace weir::deploy {
namespace {

using rejoin::LocalServer;
using rejoin::say;
using rejoin::Settings;
using rejoin::value_of;

constexpr fs::perms kOwnerOnly = fs::perms::owner_read | fs::perms::owner_write;

// Addresses instead of names, because PostgreSQL matches a name only through reverse DNS.
Result<std::vector<std::string>> networks_of(const std::string& host) {
  if (host.empty() || host.starts_with('/')) return {};
  std::vector<std::string> networks = addresses_of(host);
  if (networks.empty()) return rejoin::refusal(fmt::format("could not resolve \"{}\"", host));
  for (std::string& one : networks) one += one.find(':') == std::string::npos ? "/32" : "/128";
  return networks;
}

// The proxies also test the login of rejoin, in pgweir doctor.
Result<std::vector<std::string>> wanted_rules(const Settings& conninfo, const Bundle& bundle) {
  const auto servers = rejoin::addresses_in(conninfo);
  if (!servers) return fail(servers.error());
  std::vector<std::string> hosts = bundle.members;
  for (const rejoin::Address& server : *servers) hosts.push_back(server.host);
  const std::string sslmode = value_of(conninfo, "sslmode");
  const char* type = sslmode == "require" || sslmode.starts_with("verify") ? "hostssl" : "host";
  std::vector<std::string> rules;
  for (std::size_t i = 0; i < hosts.size(); ++i) {
    const auto networks = networks_of(hosts[i]);
    if (!networks) return fail(networks.error());
    for (const std::string& network : *networks) {
      if (i < bundle.members.size())
        rules.push_back(fmt::format("{} all all {} scram-sha-256", type, network));
      rules.push_back(tools::rejoin_hba_line(value_of(conninfo, "user"),
                                             value_of(conninfo, "dbname"), type, network));
    }
  }
  return rules;
}

// The new rules come last, so that they override none of the operator's.
std::string with_rules(const fs::path& file, const std::vector<std::string>& rules) {
  std::string text = read_existing(file);
  for (const std::string& rule : rules) {
    if (std::ranges::count(text_lines(text), rule) > 0) continue;
    say("{:<8}{}: {}", "add to", file.string(), rule);
    if (!text.empty() && !text.ends_with('\n')) text += '\n';
    text += rule + '\n';
  }
  return text;
}

// A standby's control file has the primary's wal_log_hints, so it does not tell its own.
Settings missing_settings(const LocalServer& server) {
  Settings missing;
  if (server.setting("wal_log_hints") == "off") missing["wal_log_hints"] = "on";
  if (server.setting("wal_keep_size") == "0") missing["wal_keep_size"] = "1GB";
  return missing;
}

// The rejoin.conf of release 0.9.0 has the proxy's own paths.
std::string with_server_paths(std::string text, const Bundle& bundle) {
  const Settings conninfo = rejoin::parse_conninfo(text).value_or(Settings{});
  for (const char* keyword : rejoin::kTlsFileKeywords) {
    const std::string path = value_of(conninfo, keyword);
    if (::getuid() != 0 || !bundle.files.contains(keyword) || !path.starts_with('/')) continue;
    if (const std::size_t at = text.find(path, text.rfind(keyword)); at != std::string::npos)
      text.replace(at, path.size(), tools::on_database_machine(keyword, path));
  }
  return text;
}

std::vector<FileChange> tls_files(const Settings& conninfo, const Bundle& bundle) {
  std::vector<FileChange> changes;
  for (const char* keyword : rejoin::kTlsFileKeywords) {
    const auto file = bundle.files.find(keyword);
    const fs::path path = value_of(conninfo, keyword);
    if (file != bundle.files.end() && path.is_absolute())
      changes.emplace_back(path, file->second, kOwnerOnly);
  }
  return changes;
}

// Root creates only this fixed directory, never one that the input names.
bool needs_tls_directory(const FileChange& change) {
  return ::getuid() == 0 && change.path().parent_path() == tools::kRejoinTlsDirectory &&
         !fs::exists(tools::kRejoinTlsDirectory);
}

Status create_tls_directory() {
  const uid_t user = ::geteuid();
  const gid_t group = ::getegid();
  bool created = false;
  WEIR_TRY(as_real_user([&] {
    created = ::mkdir(tools::kRejoinTlsDirectory, S_IRWXU) == 0 &&
              ::chown(tools::kRejoinTlsDirectory, user, group) == 0;
  }));
  if (!created)
    return rejoin::failure(fmt::format("could not create {}", tools::kRejoinTlsDirectory));
  return {};
}

Status activate(LocalServer& server, const Options& options, bool has_new_hints) {
  const pid_t postmaster = server.pid();
  if (postmaster == 0) return {};
  const bool is_primary = !fs::exists(server.directory() / "standby.signal");
  const bool is_ready = rejoin::logs_hint_bits(server.control_data());
  if (options.restart && !(is_primary && is_ready)) {
    WEIR_TRY(server.stop());
    return server.start();
  }
  ::kill(postmaster, SIGHUP);
  say("The server is reloading its configuration.{}",
      options.restart ? " It needs no restart." : "");
  if ((has_new_hints || is_primary) && !is_ready)
    say("wal_log_hints takes effect at its next restart. Until then, pgweir rejoin copies all data.");
  return {};
}

// Empty without --auto-rejoin.
Result<std::string> plan_timer(const Options& options, const LocalServer& server) {
  if (!options.auto_rejoin) return {};
  if (options.server.servers_file != rejoin::kDefaultServersFile)
    return rejoin::refusal("--auto-rejoin does not work with --servers-file");
  auto timer = rejoin_timer_for(server.unit(), server.directory());
  if (timer) say("{:<8}{}", "enable", *timer);
  return timer;
}

Result<std::optional<DropIn>> plan_drop_in(const Options& options, LocalServer& server) {
  if (options.restart || options.rejoin_at_start || options.auto_rejoin)
    WEIR_TRY(server.find_unit(options.server));
  if (!options.rejoin_at_start) return std::nullopt;
  if (options.server.servers_file != rejoin::kDefaultServersFile)
    return rejoin::refusal("--rejoin-at-start does not work with --servers-file");
  auto drop_in = DropIn::for_unit(server.unit());
  if (!drop_in) return fail(drop_in.error());
  say("{:<8}{}", fs::exists(drop_in->link) ? "keep" : "create", drop_in->link.string());
  return *std::move(drop_in);
}

Status install_units(const std::optional<DropIn>& drop_in, const std::string& timer) {
  if (drop_in) {
    WEIR_TRY(as_real_user([&] { drop_in->install(); }));
    WEIR_TRY(reload_units());
  }
  if (!timer.empty()) WEIR_TRY(systemctl({"enable", "--now", "--", timer}));
  return {};
}

} // namespace

Status prepare_server(const Options& options, const Bundle& bundle) {
  const auto servers = bundle.files.find(tools::kRejoinFile);
  if (servers == bundle.files.end()) return rejoin::refusal("the input has no rejoin.conf");
  const std::string servers_text = with_server_paths(servers->second, bundle);
  const auto conninfo = rejoin::parse_conninfo(servers_text);
  if (!conninfo) return fail(conninfo.error());
  const auto rules = wanted_rules(*conninfo, bundle);
  if (!rules) return fail(rules.error());
  const fs::path servers_path = fs::absolute(options.server.servers_file);
  const FileChange servers_file(servers_path, servers_text, private_permissions(servers_path));

  // From here on, paths that the input names are used only with the rights of the server's user.
  Result<LocalServer> server = LocalServer::open(options.server);
  if (!server) return fail(server.error());
  if (server->version() == 0)
    return rejoin::refusal(fmt::format("{} has no PostgreSQL data", server->directory().string()));
  WEIR_TRY(server->find_programs(server->version()));
  const auto drop_in = plan_drop_in(options, *server);
  if (!drop_in) return fail(drop_in.error());
  const auto timer = plan_timer(options, *server);
  if (!timer) return fail(timer.error());
  const fs::path hba = server->setting("hba_file");
  if (hba.empty()) return rejoin::failure("could not read the server's configuration");

  std::vector<FileChange> changes = tls_files(*conninfo, bundle);
  changes.push_back(servers_file);
  Status allowed = review(changes, options.overwrite || options.dry_run);
  changes.pop_back();
  changes.emplace_back(hba, with_rules(hba, *rules), kOwnerOnly | fs::perms::others_read);
  for (const FileChange& change : changes) {
    if (!needs_tls_directory(change)) WEIR_TRY(change.check_access());
  }
  const fs::path auto_conf = server->directory() / "postgresql.auto.conf";
  const Settings settings = missing_settings(*server);
  for (const auto& [name, value] : settings)
    say("{:<8}{}: {} = {}", "set in", auto_conf.string(), name, value);
  if (!allowed || options.dry_run) return allowed;

  WEIR_TRY(as_real_user([&] { servers_file.apply(); }));
  if (std::ranges::any_of(changes, needs_tls_directory)) WEIR_TRY(create_tls_directory());
  for (const FileChange& change : changes) change.apply();
  if (!settings.empty())
    rejoin::write_text(auto_conf, rejoin::with_settings(read_text(auto_conf), settings));
  WEIR_TRY(activate(*server, options, settings.contains("wal_log_hints")));
  // After the restart, because the other servers may not admit its login yet.
  WEIR_TRY(install_units(*drop_in, *timer));
  say("Done.{}", bundle.members.empty() ? " Make sure that pg_hba.conf admits the proxy." : "");
  return {};
}

} // namespace weir::deploy
