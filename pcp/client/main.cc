// The pcp_* commands: one program, which does what its name says.
#include <sys/stat.h>
#include <unistd.h>

#include <cstdio>
#include <cstdlib>
#include <optional>
#include <string>

#include "common/base/io/files.h"
#include "common/base/text_lines.h"
#include "common/base/user_name.h"
#include "pcp/client/client.h"
#include "pcp/client/options.h"
#include "pcp/client/pass_file.h"
#include "pcp/client/print.h"

namespace {

using namespace weir;

std::optional<std::string> stored_password(const pcp::ClientOptions& options) {
  const char* set = std::getenv("PCPPASSFILE");
  const char* home = std::getenv("HOME");
  const std::string path =
      set != nullptr ? set : std::string(home != nullptr ? home : "") + "/.pcppass";
  struct stat status {};
  if (::stat(path.c_str(), &status) != 0 || !S_ISREG(status.st_mode)) return std::nullopt;
  if ((status.st_mode & (S_IRWXG | S_IRWXO)) != 0) {
    std::fprintf(
        stderr,
        "WARNING: password file \"%s\" has group or world access; permissions should be u=rw (0600) or less\n",
        path.c_str());
    return std::nullopt;
  }
  const bool local = options.host.empty() || options.host[0] == '/';
  return pcp::password_in(read_text(path), local ? "localhost" : options.host, options.port,
                          options.user);
}

std::string password_for(const pcp::ClientOptions& options) {
  if (!options.always_ask) {
    if (const auto stored = stored_password(options)) return *stored;
    if (options.never_ask) return "";
  }
  const char* typed = ::getpass("Password: ");
  return typed != nullptr ? typed : "";
}

Result<std::string> run(pcp::ClientOptions options) {
  if (options.user.empty()) options.user = user_name(::geteuid());
  pcp::Client client(options.debug);
  WEIR_TRY(client.connect(options.host, options.port));
  const std::string password = password_for(options);
  if (const Status login = client.login(options.user, password); !login) {
    // Blanks at the end of a .pcppass line may or may not belong to the password.
    const std::string_view trimmed = without_trailing_blanks(password);
    if (trimmed == password) return fail(login.error());
    client = pcp::Client(options.debug);
    WEIR_TRY(client.connect(options.host, options.port));
    WEIR_TRY(client.login(options.user, trimmed));
  }
  const auto reply = client.ask(options.request);
  client.leave();
  return reply ? pcp::print_reply(options, *reply) : fail(reply.error());
}

} // namespace

int main(int argc, char** argv) {
  const pcp::ParsedLine line = pcp::parse_line({argv, argv + argc});
  std::fputs(line.text.c_str(), line.kind == pcp::ParsedLine::Kind::Print ? stdout : stderr);
  if (line.kind != pcp::ParsedLine::Kind::Run)
    return line.kind == pcp::ParsedLine::Kind::Print ? 0 : 1;
  const auto printed = run(line.options);
  if (!printed) {
    std::fputs(pcp::print_error(printed.error()).c_str(), stderr);
    return 1;
  }
  std::fputs(printed->c_str(), stdout);
  return 0;
}
