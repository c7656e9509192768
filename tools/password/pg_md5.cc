// pg_md5: MD5 hashes for pcp.conf and pool_passwd, with Pgpool-II's options and output.
#include <cstdio>

#include "common/auth/md5_password.h"
#include "tools/password/password_tool.h"

namespace weir::tools {
namespace {

constexpr const char* kMd5Usage = R"(Usage: pg_md5 [OPTION...] [PASSWORD]
Prints the MD5 hash of a password for pcp.conf, or stores it in pool_passwd.

  -p, --prompt            read the password from the terminal or standard input
  -i, --input-file=FILE   read user:password lines from FILE
  -m, --md5auth           update pool_passwd instead of printing
  -u, --username=USER     the user for -m (default: the system user)
  -f, --config-file=FILE  the configuration for -m (default: /etc/pgweir/pgweir.conf)
  -h, --help              show this help
)";
constexpr option kMd5Options[] = {{"md5auth", no_argument, nullptr, 'm'}};

Status add_hash(const Credential& plain, bool update, std::vector<Credential>& hashed) {
  // pcp.conf has neither the user name as salt nor the prefix "md5".
  const auto hash = auth::md5_hash(plain.secret, update ? plain.user : "");
  if (!hash) return invalid_setting("OpenSSL does not allow MD5 on this machine");
  if (!update) std::puts(hash->substr(3).c_str());
  hashed.push_back({plain.user, *hash});
  return {};
}

Status hash_input_file(const ToolOptions& options, std::vector<Credential>& hashed) {
  const auto lines = read_input_file(options.input_file);
  if (!lines) return fail(lines.error());
  for (const InputLine& line : *lines) {
    std::printf("LINE#%02d: ", line.number);
    if (!line.credential) {
      std::puts(line.blank ? "BLANK LINE" : "Invalid username:password pair");
      continue;
    }
    std::printf("USER: <%s>\n", line.credential->user.c_str());
    WEIR_TRY(add_hash(*line.credential, options.update, hashed));
  }
  return {};
}

Status run_pg_md5(const ToolOptions& options) {
  std::vector<Credential> hashed;
  if (options.input_file.empty()) {
    const auto plain = single_credential(options, "password");
    if (!plain) return fail(plain.error());
    WEIR_TRY(add_hash(*plain, options.update, hashed));
  } else {
    WEIR_TRY(hash_input_file(options, hashed));
  }
  return options.update ? store_credentials(options, hashed) : Status();
}

} // namespace
} // namespace weir::tools

int main(int argc, char** argv) {
  using namespace weir::tools;
  return run_tool({"pg_md5", kMd5Usage, kMd5Options, &run_pg_md5}, argc, argv);
}
