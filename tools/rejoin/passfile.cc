#include "tools/rejoin/passfile.h"

#include <csignal>

#include "tools/rejoin/report.h"

namespace weir::rejoin {
namespace {

constexpr const char* kPassfileName = "pgweir_rejoin.pgpass";

// Rejoin writes only this file, and leaves a primary_conninfo elsewhere to its author.
Settings written_conninfo(const LocalServer& server) {
  const std::string text = read_text(server.directory() / "postgresql.auto.conf");
  return primary_conninfo_in(setting_in(text, "primary_conninfo"));
}

} // namespace

std::string store_password(Settings conninfo, const LocalServer& server,
                           const fs::path& directory) {
  if (!value_of(conninfo, "password").empty()) {
    write_text(directory / kPassfileName, passfile_line(conninfo), Readers::Owner);
    conninfo["passfile"] = server.directory() / kPassfileName;
  }
  conninfo.erase("password");
  return format_conninfo(conninfo);
}

bool password_is_outdated(const LocalServer& server, const Settings& login) {
  const Settings own = written_conninfo(server);
  const bool same_user = login.contains("user") && value_of(own, "user") == login.at("user");
  if (!same_user || value_of(login, "password").empty()) return false;
  const fs::path file = value_of(own, "passfile");
  return own.contains("password") ||
         (file.filename() == kPassfileName && read_text(file) != passfile_line(login));
}

void update_password(const LocalServer& server, const Settings& login) {
  Settings own = written_conninfo(server);
  const std::string before = format_conninfo(own);
  own["password"] = value_of(login, "password");
  const std::string conninfo = store_password(own, server, server.directory());
  say("updated the password in {}", (server.directory() / kPassfileName).string());
  if (conninfo == before) return;
  const fs::path file = server.directory() / "postgresql.auto.conf";
  write_text(file, with_settings(read_text(file), {{"primary_conninfo", conninfo}}));
  if (const pid_t postmaster = server.pid(); postmaster != 0) ::kill(postmaster, SIGHUP);
}

} // namespace weir::rejoin
