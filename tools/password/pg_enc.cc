// pg_enc: AES-encrypted passwords for pool_passwd, with Pgpool-II's options and output.
#include <sys/stat.h>

#include <cstdio>
#include <cstdlib>

#include "common/auth/aes_password.h"
#include "common/base/text_lines.h"
#include "common/config/loader.h"
#include "tools/password/password_tool.h"

namespace weir::tools {
namespace {

constexpr const char* kEncUsage = R"(Usage: pg_enc [OPTION...] [PASSWORD]
Encrypts a password, and prints it or stores it in pool_passwd.

  -k, --key-file=FILE     the key file (default: $PGPOOLKEYFILE, else ~/.pgpoolkey)
  -K, --enc-key=KEY       the key itself
  -P, --prompt-for-key    read the key from the terminal or standard input
  -p, --prompt            read the password from the terminal or standard input
  -i, --input-file=FILE   read user:password lines from FILE
  -m, --update-pass       update pool_passwd instead of printing
  -u, --username=USER     the user for -m (default: the system user)
  -f, --config-file=FILE  the configuration for -m (default: /etc/pgweir/pgweir.conf)
  -h, --help              show this help
)";
constexpr option kEncOptions[] = {{"update-pass", no_argument, nullptr, 'm'},
                                  {"prompt-for-key", no_argument, nullptr, 'P'},
                                  {"key-file", required_argument, nullptr, 'k'},
                                  {"enc-key", required_argument, nullptr, 'K'}};

std::string default_key_file() {
  const char* const named = std::getenv("PGPOOLKEYFILE");
  if (named != nullptr && *named != '\0') return named;
  const char* const home = std::getenv("HOME");
  return std::string(home != nullptr ? home : "") + "/.pgpoolkey";
}

Result<std::string> read_key_file(const std::string& path) {
  std::printf("trying to read key from file %s\n", path.c_str());
  const auto text = config::read_file(path);
  if (!text)
    return invalid_setting("encryption key not provided: " + path + ": " + text.error().message);
  if (struct stat status{};
      ::stat(path.c_str(), &status) == 0 && (status.st_mode & (S_IRWXG | S_IRWXO)) != 0) {
    std::fprintf(stderr,
                 "WARNING: pool key file \"%s\" has group or world access; "
                 "permissions should be u=rw (0600) or less\n",
                 path.c_str());
  }
  const std::string line = text->substr(0, text->find('\n'));
  const std::string_view key = without_trailing_blanks(without_bom(line));
  if (key != line) {
    std::fprintf(stderr,
                 "WARNING: ignoring the byte order mark, trailing blanks or carriage return "
                 "in \"%s\"; Pgpool-II counts them as part of the key\n",
                 path.c_str());
  }
  return std::string(key);
}

Result<std::string> obtain_key(const ToolOptions& options) {
  if (options.prompt_for_key) return prompt_secret("encryption key");
  if (options.key) return *options.key;
  return read_key_file(options.key_file.empty() ? default_key_file() : options.key_file);
}

Status add_input_file(const std::string& path, std::vector<Credential>& credentials) {
  const auto lines = read_input_file(path);
  if (!lines) return fail(lines.error());
  for (const InputLine& line : *lines) {
    if (line.credential) {
      credentials.push_back(*line.credential);
    } else if (!line.blank) {
      std::fprintf(stderr, "LINE#%02d: invalid username:password pair\n", line.number);
    }
  }
  return {};
}

Status run_pg_enc(const ToolOptions& options) {
  std::vector<Credential> credentials;
  if (options.input_file.empty()) {
    const auto plain = single_credential(options, "db password");
    if (!plain) return fail(plain.error());
    credentials.push_back(*plain);
  }
  const auto key = obtain_key(options);
  if (!key) return fail(key.error());
  if (!options.input_file.empty()) WEIR_TRY(add_input_file(options.input_file, credentials));
  for (Credential& credential : credentials) {
    const auto text = auth::encrypt_aes_password(credential.secret, *key);
    if (!text) return fail(text.error());
    credential.secret = "AES" + *text;
    if (!options.update)
      std::printf("\n%s\npool_passwd string: %s\n", text->c_str(), credential.secret.c_str());
  }
  return options.update ? store_credentials(options, credentials) : Status();
}

} // namespace
} // namespace weir::tools

int main(int argc, char** argv) {
  using namespace weir::tools;
  return run_tool({"pg_enc", kEncUsage, kEncOptions, &run_pg_enc}, argc, argv);
}
